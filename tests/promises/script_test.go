package promises

import (
	"regexp"
	"slices"
	"strings"
)

// script runs the command lines of a scenario, and records their exit codes and the fields of their output.
type script struct {
	*rig
	*surface
	name     string
	commands commands
}

var (
	outputFlag = regexp.MustCompile(` -o (jsonl|json|csv)\b`)
	longFlag   = regexp.MustCompile(` --[a-z-]+`)
)

// inEachFormat runs all lines three times, with $O set to json, jsonl and csv. A command that lacks the format prints its default.
func (s *script) inEachFormat(text string) {
	for _, format := range []string{"json", "jsonl", "csv"} {
		s.run(strings.ReplaceAll(text, "$O", format))
	}
}

// run runs shell lines. A line may begin with a mark:
//
//	!  repeat the line until it succeeds, and record nothing
//	=  record the whole output
//	?  the verdict depends on the machine, so exit codes 0 and 10 count as the same
func (s *script) run(text string) {
	for _, line := range lines(strings.TrimSpace(text)) {
		mark := strings.TrimSpace(line)[0]
		line = strings.TrimLeft(line, "!=? \t")
		if mark == '!' {
			s.await(line)
			continue
		}
		command, format, typed := s.commands.find(line), "", line
		if m := outputFlag.FindStringSubmatch(line); m != nil {
			if format = m[1]; !slices.Contains(s.commands[command], format) {
				format, typed = "", strings.Replace(line, m[0], "", 1)
			}
		}
		out, stderr, code := s.shell(typed)
		if strings.Contains(stderr, "\ngoroutine ") {
			if *surfaceOf == "" { // a crash of an earlier release is no promise
				s.t.Errorf("%s crashes:\n%s", typed, stderr)
			}
			continue
		}
		if mark == '?' && code == 10 {
			code = 0
		}
		if code != 0 {
			s.t.Logf("%s: exit code %d\n%s", typed, code, stderr)
		}
		s.add("exits", "%s: %s: exits with %d", s.name, line, code)
		var err error
		switch source := command + " -o " + format; {
		case mark == '=':
			s.add("text", "%s: %s: prints %q", s.name, line, out)
		case format == "csv" && out != "":
			err = s.addCSV(source+strings.Join(longFlag.FindAllString(line, -1), ""), out) // flags may select another table
		case format != "":
			err = s.addJSON(source, out)
		}
		if err != nil {
			s.t.Errorf("%s: %v\n%s", line, err, out)
		}
	}
}
