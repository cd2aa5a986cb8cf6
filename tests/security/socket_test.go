package security

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// An admin socket reaches one node, so Metadata there omits the others and their leaderships. They are not down.
func TestSocketDoesNotTakeOtherNodesForDown(t *testing.T) {
	t.Parallel()
	c := testcluster.StartCluster(t, 3, testcluster.Options{})
	ctl := func(args ...string) string {
		t.Helper()
		args = append(args, "--socket", filepath.Join(c.Nodes[0].Dir, "admin.sock"))
		out, err := exec.Command(testcluster.Tool(t, "chronikctl"), args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%q: %v\n%s", args, err, out)
		}
		return string(out)
	}
	ctl("topic", "create", "orders", "-p", "3")
	for _, out := range []string{ctl("topic", "list"), ctl("topic", "describe", "orders")} {
		if !strings.Contains(out, "orders") || strings.Contains(out, "offline") {
			t.Errorf("a healthy topic:\n%s", out)
		}
	}
	s, ready := c.Join()
	ctl("cluster", "add-node", "4", "--kafka", s.Kafka, "--wal", s.WAL, "--raft", s.Raft, "--no-rebalance")
	if err := <-ready; err != nil {
		t.Error(err)
	}
}
