package promises

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// commands holds the output formats of each command.
type commands map[string][]string

var (
	flagLine    = regexp.MustCompile(`^ +(?:(-\w), )?(--[\w.-]+)(?: ([^\s\[]+))?(\[=\S+\])?\S* +(.*)`)
	flagType    = regexp.MustCompile(`^(u?int\d*(s|Slice)?|float|duration|size|strings|stringArray)$`)
	flagDefault = regexp.MustCompile(`\(default (".*"|\S+)\)$`)
	flagFormats = regexp.MustCompile(`output format: (\S+)`)
)

// readHelp records a command and all below it.
func (c commands) readHelp(r *rig, s *surface, command string) {
	c[command] = nil
	s.add("commands", "%s", command)
	section := ""
	for _, line := range lines(r.must(command + " --help")) {
		switch {
		case line[0] != ' ':
			section = strings.ToLower(line)
		case section == "commands:" || section == "available commands:":
			c.readHelp(r, s, command+" "+strings.Fields(line)[0])
		case section == "aliases:":
			for _, alias := range strings.Split(line, ", ")[1:] {
				s.add("commands", "%s: alias %s", command, alias)
			}
		case section == "flags:" || section == "global flags:":
			m := flagLine.FindStringSubmatch(line)
			if m == nil {
				r.t.Fatalf("%s --help: not a flag: %q", command, line)
			}
			short, name, kind, implied, usage := m[1], m[2], m[3], m[4], m[5]
			if kind != "" && !flagType.MatchString(kind) {
				kind = "value" // the wording of a placeholder may change
			}
			kind = cmp.Or(kind, "bool") + implied
			if m := flagDefault.FindStringSubmatch(usage); m != nil {
				kind += ", default " + m[1]
			}
			s.add("flags", "%s %s: %s", command, name, kind)
			if short != "" {
				s.add("flags", "%s %s: shorthand %s", command, name, short)
			}
			if m := flagFormats.FindStringSubmatch(usage); m != nil {
				c[command] = strings.Split(m[1], "|")
				for _, format := range c[command] {
					s.add("flags", "%s %s: accepts %s", command, name, format)
				}
			}
		}
	}
}

// find returns the first command in a shell line.
func (c commands) find(line string) (command string) {
	for word := range strings.FieldsSeq(line) {
		longer := strings.TrimSpace(command + " " + word)
		if _, ok := c[longer]; ok {
			command = longer
		} else if command != "" {
			break
		}
	}
	return command
}

// checkCovered fails for each command that can print JSON or CSV, but did so in no scenario.
func (c commands) checkCovered(t *testing.T, s *surface) {
	for _, list := range []string{"json", "csv"} {
		recorded := slices.Collect(maps.Keys(s.lines[list]))
		for command, formats := range c {
			prefix := strings.Replace(command, "chronik-server cluster", "chronikctl cluster", 1) + " -o " + list // they share their code
			covered := slices.ContainsFunc(recorded, func(line string) bool { return strings.HasPrefix(line, prefix) })
			if slices.Contains(formats, list) && !covered {
				t.Errorf("no scenario has output of %s; add a line to scenarios_test.go", prefix)
			}
		}
	}
}
