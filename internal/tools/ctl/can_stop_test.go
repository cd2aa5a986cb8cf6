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
