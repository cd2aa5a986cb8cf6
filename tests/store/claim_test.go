package store

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// appendValues produces a batch for each value to the topic "t", with a new client.
func (r *rig) appendValues(values ...string) {
	r.reconnect()
	for _, v := range values {
		record := &kgo.Record{Topic: "t", Value: []byte(v)}
		r.must(r.client.ProduceSync(r.ctx, record).FirstErr())
		r.ends["t"] = []int64{record.Offset + 1}
	}
}

func (r *rig) offloadValues(values ...string) {
	r.Helper()
	r.appendValues(values...)
	r.offload("t")
}

// objects returns the files of the store whose paths contain a text.
func (r *rig) objects(text string) []string {
	paths, _ := r.files(r.dir, text)
	return paths
}

func (r *rig) expectValues(want ...string) {
	r.Helper()
	records, err := testcluster.ReadAll(r.ctx, r.Addresses()[0], "t", 1)
	var got []string
	for _, record := range records {
		got = append(got, string(record.Value))
	}
	if err != nil || !slices.Equal(got, want) {
		r.Fatalf("read %v, want %v: %v", got, want, err)
	}
}

func TestOldDisksChangeNothingUntilTheyClaim(t *testing.T) {
	long(t, "restarts three nodes four times, and waits for sweeps")
	r := start(t, setup{nodes: 3, speedup: 100, sweepEvery: time.Second, within: 3 * time.Minute})
	cluster := r.metadata().Cluster
	r.await(0, "topic create t -c remote.storage.enable=true -c local.retention.ms=1")
	r.offloadValues("a", "b")
	r.killAll()
	r.eachNode(func(s *testcluster.Server) error { return exec.Command("cp", "-a", s.Dir, s.Dir+".copy").Run() })
	r.startAll()
	r.offloadValues("c", "d")
	r.await(0, "topic create later")
	r.await(0, "backup now")

	r.killAll()
	before := r.objects("")
	r.eachNode(func(s *testcluster.Server) error {
		return errors.Join(os.RemoveAll(s.Dir), os.Rename(s.Dir+".copy", s.Dir))
	})
	r.startAll()
	r.appendValues("x", "y", "z") // in the epoch of c and d, or a nearby one
	r.logged("cannot sweep the store")
	r.await(0, "store claim --dry-run", "t-0 differs from the store")
	if after := r.objects(""); !slices.Equal(before, after) {
		t.Fatalf("the old copy has changed the store from %v to %v", before, after)
	}
	r.await(0, "store claim --accept-data-loss "+cluster, "The cluster owns")
	r.killAll()
	r.startAll()
	r.await(0, "store claim --dry-run", "nothing to claim")
	r.await(0, "store claim --yes", "nothing to claim")
	r.offloadValues("e")
	r.expectValues("a", "b", "c", "d", "e")

	r.await(0, "backup now")
	chunk := r.objects(".chunk")[0]
	orphan := filepath.Join(filepath.Dir(chunk), "0000000000000001-00000000-0000000000000000.chunk")
	r.must(os.WriteFile(orphan, []byte("x"), 0o600))
	r.until("the sweep", func() error { // one manifest of each backup stays
		if left := r.objects(".manifest"); len(left) > 2 || len(r.objects(orphan)) > 0 {
			return fmt.Errorf("the store still has the orphan, or %v", left)
		}
		return nil
	})
	r.await(0, "backup verify 1")
	r.await(0, "backup verify 2")
	r.killAll()
	r.startAll()
	r.expectValues("a", "b", "c", "d", "e")
}

func TestUnsafeRecoverFromANodeThatLacksHeads(t *testing.T) {
	long(t, "kills all nodes, and waits for a claim")
	r := start(t, setup{nodes: 3, speedup: 100, sweepEvery: time.Second, within: 90 * time.Second})
	cluster := r.metadata().Cluster
	r.await(0, "topic create t -r 3 -c remote.storage.enable=true -c local.retention.ms=1 -c min.insync.replicas=1")
	r.offloadValues("a", "b")
	survivor := r.Nodes[0]
	all := r.Nodes
	survivor.Kill()
	r.Nodes = all[1:]
	r.offloadValues("c", "d")
	r.await(0, "backup now")
	r.killAll()
	r.Nodes = all[:1]

	out, err := exec.CommandContext(r.ctx, testcluster.Tool(t, "chronikctl"), "unsafe-recover", "--dir", survivor.Dir, "--accept-data-loss="+cluster).CombinedOutput()
	t.Logf("%s", out)
	r.must(err)
	survivor.Restart()
	r.await(0, "store claim --yes", "The cluster owns")
	// A node that cannot compare its clock with another expires nothing by time for five minutes. So "e" leaves the disk by size, which
	// needs more records after it.
	r.want(0, "config set topic/t local.retention.bytes=0 --yes")
	want := []string{"a", "b", "c", "d", "e"}
	r.appendValues("e")
	end := r.ends["t"][0]
	r.localStarts("t", func(starts []int64) bool {
		r.appendValues("more")
		want = append(want, "more")
		return starts[0] >= end
	})
	r.expectValues(want...)
	r.await(0, "backup verify 1 --read-all", "Intact")
}
