package top

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// filter selects events and rows of tables. A term is a regular expression that matches any part of the line, or one field with `field:`;
// `!` negates it. Lines without the field of a term are selected.
type filter struct {
	text  string
	label string // shown instead of a text that the user did not type
	terms []term
}

type term struct {
	field  string // "" or one of filterFields
	expr   *regexp.Regexp
	negate bool
}

var filterFields = []string{"type", "entity", "what", "offset", "epoch", "node", "state", "role", "rack", "topic", "leader"}

// parseFilter parses terms separated by spaces. An event must match all of them.
func parseFilter(s string) (filter, error) {
	f := filter{text: strings.TrimSpace(s)}
	for _, word := range strings.Fields(s) {
		var t term
		t.negate = strings.HasPrefix(word, "!")
		word = strings.TrimPrefix(word, "!")
		if field, value, ok := strings.Cut(word, ":"); ok {
			for _, known := range filterFields {
				if field == known {
					t.field, word = field, value
				}
			}
			if t.field == "" && regexp.MustCompile(`^[a-z]+$`).MatchString(field) {
				if near := cli.Nearest(field, filterFields); near != "" {
					return f, fmt.Errorf("unknown field %s (did you mean %s?)", field, near)
				}
			}
		}
		if word == "" {
			continue
		}
		expr, err := regexp.Compile("(?im)" + word) // a field may have several lines
		if err != nil {
			return f, fmt.Errorf("invalid regular expression: %s", word)
		}
		t.expr = expr
		f.terms = append(f.terms, t)
	}
	return f, nil
}

func (f filter) empty() bool { return len(f.terms) == 0 }

// match reports whether the filter selects an event.
func (f filter) match(e Event) bool {
	return f.empty() || f.matchRow(e.Type+" "+e.Key+" "+e.What, "type", e.Type, "entity", e.Key, "what", e.What, "offset", fmt.Sprint(e.Offset), "epoch", fmt.Sprint(e.Epoch))
}

// matchRow reports whether the filter selects a line with the given fields, which are pairs of name and value.
func (f filter) matchRow(line string, fields ...string) bool {
	for _, t := range f.terms {
		value, known := line, t.field == ""
		for i := 0; i < len(fields) && !known; i += 2 {
			value, known = fields[i+1], fields[i] == t.field
		}
		if known && t.expr.MatchString(value) == t.negate {
			return false
		}
	}
	return true
}
