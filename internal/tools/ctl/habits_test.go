package ctl

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

func TestHabitsOfOtherTools(t *testing.T) {
	for typed, want := range map[string]string{
		"topic consume T -n 1":   "unknown command \"consume\" for chronikctl topic\nnext: chronikctl consume TOPIC",
		"topic produce T":        "next: chronikctl produce TOPIC",
		"cluster health --watch": "next: chronikctl status",
		"cluster info":           "next: chronikctl status",
		"topic lsit --internal":  "next: chronikctl topic list",
		"topic --internal":       "unknown flag: --internal",
		"consume T -e":           "-o :end",
		"consume -t T":           "the topic is an argument",
		"produce T -K:":          "-f '%k:%v",
		"-C -t T":                "chronikctl consume TOPIC",
	} {
		if r := (shell{}).run(t, strings.Fields(typed)...); r.code != cli.ExitUsage || !strings.Contains(r.err, want) {
			t.Errorf("%s: %+v, want %q", typed, r, want)
		}
	}
}
