package promises

import (
	"regexp"
	"testing"
)

// recordCodes records the codes of findings. No binary lists those of status, so they are read from the source.
func (s *surface) recordCodes(t *testing.T) {
	for command, at := range map[string]struct{ pattern, files string }{
		"status": {` Code += "([a-z0-9-]+)"`, "health"},
		"doctor": {`[{]"([a-z0-9-]+)", (true|false), check`, "ctl/cluster/doctor_checks.go"},
	} {
		tree := "--untracked"
		if *surfaceOf != "" {
			tree = *surfaceOf
		}
		source := output(t, "git", "-C", "../../internal/tools", "grep", "--no-color", "-E", "-e", at.pattern, tree, "--", at.files, ":!*_test.go")
		for _, m := range regexp.MustCompile(at.pattern).FindAllStringSubmatch(source, -1) {
			s.add("codes", "%s: %s", command, m[1])
		}
	}
}
