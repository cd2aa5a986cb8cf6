package cli

import (
	"slices"
	"sort"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Nearest returns the known name that is closest to a misspelled one, or "" if none is close.
func Nearest(typed string, known []string) string {
	best, bestDistance := "", len(typed)/3+2
	sorted := append([]string(nil), known...)
	sort.Strings(sorted)
	for _, k := range sorted {
		if typed != "" && strings.EqualFold(k, typed) {
			return k
		}
		d := distance(strings.ToLower(typed), strings.ToLower(k), bestDistance)
		if len(typed) >= 3 && strings.HasPrefix(strings.ToLower(k), strings.ToLower(typed)) {
			d = min(d, 1)
		}
		if d < bestDistance {
			best, bestDistance = k, d
		}
	}
	return best
}

// distance returns the number of letters to insert, delete, replace or swap, or limit if it is not less than that.
func distance(a, b string, limit int) int {
	if len(a)-len(b) >= limit || len(b)-len(a) >= limit {
		return limit
	}
	two, one, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range one {
		one[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(one[j]+1, row[j-1]+1, one[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], two[j-2]+1)
			}
		}
		two, one, row = one, row, two
	}
	return one[len(b)]
}

// kafkaFlags maps flags of Kafka's scripts to the flags that do the same here.
var kafkaFlags = map[string]string{
	"consumer.config": "command-config",
	"producer.config": "command-config",
	"isolation-level": "read-committed",
	"max-messages":    "num",
}

// flagHint returns what to write instead of an unknown flag, in parentheses after a space, or "".
func flagHint(c *cobra.Command, name string) string {
	if name == "topic" && strings.Contains(c.Use, "TOPIC") {
		return " (the topic is an argument: " + c.Use + ")"
	}
	known := flagNames(c)
	meant := kafkaFlags[name]
	if !slices.Contains(known, meant) {
		meant = Nearest(name, known)
	}
	switch {
	case meant == "":
		return ""
	case name == "isolation-level" && meant == kafkaFlags[name]:
		return " (for read_committed, write --read-committed; read_uncommitted is the default)"
	}
	return " (did you mean --" + meant + "?)"
}

func flagNames(c *cobra.Command) []string {
	var names []string
	add := func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	}
	c.Flags().VisitAll(add)
	c.InheritedFlags().VisitAll(add)
	return names
}
