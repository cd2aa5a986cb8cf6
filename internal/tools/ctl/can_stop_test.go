package ctl

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// A cluster of one node cannot spare it, and waiting does not help.
func TestCanStopAnswers(t *testing.T) {
	_, sh := newShell(t)
	for _, tt := range []struct {
		args, text string
		code       int
	}{
		{"status --can-stop 0", "node 0 cannot stop", cli.ExitNo},
		{"cluster status --can-stop 0 -o json", `"canStop": false`, cli.ExitNo},
		{"status --can-stop 9", "there is no node 9", cli.ExitUsage},
		{"status --wait", "--wait needs --can-stop ID", cli.ExitUsage},
		{"status --can-stop 0 --watch", "use --wait instead of --watch", cli.ExitUsage},
	} {
		if r := sh.run(t, strings.Fields(tt.args)...); r.code != tt.code || !strings.Contains(r.out+r.err, tt.text) {
			t.Errorf("%s: %+v", tt.args, r)
		}
	}
}

// --yes does not confirm the loss of records, and neither does the name of another cluster.
func TestDataLossNeedsTheName(t *testing.T) {
	for _, tt := range []struct {
		flag, typed string
		yes, tty    bool
		ok          bool
	}{
		{"", "", true, false, false}, {"prod", "", false, false, true}, {"test", "", true, true, false},
		{"", "prod\n", true, true, true}, {"", "y\n", false, true, false},
	} {
		var out strings.Builder
		app := &cli.App{Env: &cli.Env{In: strings.NewReader(tt.typed), InTTY: tt.tty, Out: &out, Err: &out, Getenv: func(string) string { return "" }}, Flags: cli.Flags{Color: "never"}}
		d := dataLoss{tt.flag}
		if ok, err := d.confirm(app, cli.Change{Yes: tt.yes}, "Remove node 3?", "prod"); ok != tt.ok || (err == nil) != tt.ok {
			t.Errorf("%+v: %v, %v", tt, ok, err)
		}
	}
}
