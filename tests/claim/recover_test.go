package claim

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

func TestUnsafeRecoverFromANodeThatLacksHeads(t *testing.T) {
	if testing.Short() {
		t.Skip("kills all nodes, and waits for a claim")
	}
	tool := testcluster.Tool(t, "chronikctl")
	dir, env := teststore.Dir(t)
	r := &rig{T: t, store: dir.String(), cluster: testcluster.StartCluster(t, 3, testcluster.Options{
		Config: "[kafka]\n\"log.retention.check.interval.ms\" = \"200\"\n", Env: append(env, teststore.Intervals(0, time.Second, 100)...)})}
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	r.ctx = ctx
	r.ctl("", "topic", "create", "t", "-r", "3", "-c", "remote.storage.enable=true", "-c", "local.retention.ms=1", "-c", "min.insync.replicas=1")
	r.offload("a", "b")
	survivor := r.cluster.Nodes[0]
	all := r.cluster.Nodes
	survivor.Kill()
	r.cluster.Nodes = all[1:]
	r.offload("c", "d")
	r.ctl("", "backup", "now")
	for _, s := range r.cluster.Nodes {
		s.Kill()
	}
	r.cluster.Nodes = all[:1]

	cluster := filepath.Base(filepath.Dir(r.objects("/owner")[0]))
	out, err := exec.CommandContext(ctx, tool, "unsafe-recover", "--dir", survivor.Dir, "--accept-data-loss="+cluster).CombinedOutput()
	t.Logf("%s", out)
	r.must(err)
	survivor.Restart()
	r.ctl("The cluster owns", "store", "claim", "--yes")
	r.offload("e")
	r.expect("a", "b", "c", "d", "e")
	r.ctl("Intact", "backup", "verify", "1", "--read-all")
}
