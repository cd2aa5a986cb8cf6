package cli

import (
	"cmp"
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

// rpkCommands maps commands of rpk to those that do the same in chronikctl.
var rpkCommands = map[string]string{
	"topic consume": "consume TOPIC", "topic produce": "produce TOPIC", "topic alter-config": "config set TOPIC SETTING=VALUE",
	"topic trim-prefix": "topic trim --help", "topic describe-storage": "store status", "group offset-delete": "group delete-offsets GROUP TOPIC",
	"cluster health": "status", "cluster info": "status", "cluster metadata": "status", "cluster config": "config get cluster",
	"cluster partitions": "partition list", "cluster logdirs": "partition list --sort size", "cluster maintenance": "cluster drain --help",
	"cluster quotas": "quota --help", "cluster txn": "txn --help", "cluster connections": "client list",
	"acl user": "user --help", "security": "acl --help   (also: user, cluster security)", "debug": "doctor --bundle report.tar.gz",
}

// kcatFlags says what to write instead of a flag of kcat, by command.
var kcatFlags = map[string]string{
	"chronikctl -C": "to read, write chronikctl consume TOPIC", "chronikctl -P": "to write, use chronikctl produce TOPIC",
	"chronikctl -L": "for metadata, write chronikctl status or chronikctl topic list", "chronikctl -Q": "for offsets, write chronikctl topic offsets TOPIC",
	"chronikctl -G": "to read as a group, write chronikctl consume TOPIC -g GROUP", "chronikctl -t": "write chronikctl consume TOPIC or chronikctl produce TOPIC",
	"consume -e": "to stop at the end, write -o :end", "consume -c": "did you mean -n?", "consume -G": "did you mean -g?", "consume -J": "did you mean -o jsonl?",
	"consume -t": "the topic is an argument: consume TOPIC", "consume -K": `to print keys, write -f '%k:%v\n'`, "consume -r": "did you mean --registry?",
	"produce -t": "the topic is an argument: produce TOPIC", "produce -K": `to read keys, write -f '%k:%v\n'`, "produce -l": "redirect the file: produce TOPIC < FILE",
}

// unknownCommand returns the error for a name that is no command below parent. It suggests the equivalent of rpk's command, or a similar name.
func unknownCommand(parent *cobra.Command, name string) error {
	e, root := Usagef("unknown command %q for %s", name, parent.CommandPath()), parent.Root()
	if same := rpkCommands[strings.TrimPrefix(parent.CommandPath()+" "+name, root.Name()+" ")]; same != "" {
		if first, _, _ := strings.Cut(same, " "); slices.Contains(commandNames(root), first) {
			return e.WithNext("%s %s", root.Name(), same)
		}
	}
	return e.WithNext("%s %s", parent.CommandPath(), cmp.Or(Nearest(name, commandNames(parent)), "--help"))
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
	meant := cmp.Or(kafkaFlags[name], Nearest(name, known)) // a flag of Kafka is no misspelling
	switch {
	case !slices.Contains(known, meant):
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
