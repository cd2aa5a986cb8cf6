package ctl

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Invalid arguments are refused before anything is sent, and clusters that do not know the requests get a clear error.
func TestChangesAreRefused(t *testing.T) {
	_, sh := newShell(t)
	for _, tt := range []struct {
		args, text string
		code       int
	}{
		{"cluster remove-node three", `"three" is not a node id`, cli.ExitUsage},
		{"cluster add-node 4 --kafka h:1 --wal h:2", "--raft is missing", cli.ExitUsage},
		{"cluster add-node 4 --kafka 0.0.0.0:1 --wal h:2 --raft h:3", "--kafka: 0.0.0.0 is an address to listen on", cli.ExitUsage},
		{"cluster add-node 4 --kafka [::%lo]:1 --wal h:2 --raft h:3", "is an address to listen on", cli.ExitUsage},
		{"cluster add-node 4 --kafka *:1 --wal h:2 --raft h:3", "is not a HOST:PORT address", cli.ExitUsage},
		{"cluster add-node 4 --kafka 0:1 --wal h:2 --raft h:3", "is not a HOST:PORT address", cli.ExitUsage},
		{"cluster add-node 4 --kafka h:1 --wal h --raft h:3", `--wal: "h" is not a HOST:PORT address`, cli.ExitUsage},
		{"operation cancel x", `"x" is not an operation id`, cli.ExitUsage},
		{"cluster rebalance --yes", "the cluster does not support this request", cli.ExitFailed},
		{"operation list", "the cluster does not support this request", cli.ExitFailed},
	} {
		if r := sh.run(t, strings.Fields(tt.args)...); r.code != tt.code || !strings.Contains(r.err, tt.text) || r.out != "" {
			t.Errorf("%s: %+v", tt.args, r)
		}
	}
}
