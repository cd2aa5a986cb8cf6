package store

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/teststore"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// restartWithStore kills all nodes, and starts them with another directory as their store, or without [store].
func (r *rig) restartWithStore(dir string) {
	r.killAll()
	var env []string
	if dir != "" {
		env = append(teststore.Intervals(0, time.Second, 100), "CHRONIK_STORE_URL="+dir)
	}
	for _, s := range r.Nodes {
		s.SetEnv(env)
	}
	r.startAll()
	r.reconnect()
	r.until("all replicas", r.inSync)
}

func TestGiveUpAStoreThatIsGone(t *testing.T) {
	long(t, "restarts three nodes four times, and waits for a claim")
	r := start(t, setup{nodes: 3, speedup: 100, within: 3 * time.Minute})
	cluster := r.metadata().Cluster
	r.create("plain", 2)
	r.create("whole", 2, tiering)
	r.create("cold", 1, tiered...)
	for _, topic := range []string{"plain", "whole", "cold"} {
		r.write(topic, 20)
	}
	r.offload("cold")
	r.await(0, "backup now")
	r.await(cli.ExitFailed, "store forget --accept-data-loss "+cluster, "still has a [store] section")

	r.must(os.Rename(r.dir, r.dir+".gone"))
	r.restartWithStore("")
	r.await(anyCode, "status", "no [store] section", " store forget --dry-run")
	if out := r.await(cli.ExitUsage, "store forget --yes", "cold-0 loses offsets 0 to 19", "--untiered", "--accept-data-loss"); strings.Contains(out, "whole") {
		t.Fatal(out)
	}
	r.await(0, "store forget --accept-data-loss "+cluster, "has no store")
	r.want(0, "store forget --yes", "nothing to give up")
	r.awaitWithout("status", "store")
	check := func() {
		t.Helper()
		r.write("cold", 1)
		r.write("whole", 1)
		r.onDisk("plain", 0)
		r.onDisk("whole", 0)
		r.onDisk("cold", 20)
	}
	check()

	r.restartWithStore(t.TempDir())
	r.await(0, "backup now")
	r.await(0, "backup verify --read-all")
	check()
	r.restartWithStore("")
	r.await(0, "store forget --yes", "has no store")

	// The first store returns. Its backup must not be swept as garbage.
	r.must(os.Rename(r.dir+".gone", r.dir))
	before := r.objects("")
	r.restartWithStore(r.dir)
	r.await(anyCode, "status", "has given up this store")
	r.until("the probe's object to go", func() error {
		if after := r.objects(""); !slices.Equal(before, after) {
			return fmt.Errorf("the store has changed from %v to %v", before, after)
		}
		return nil
	})
	r.await(0, "store claim --yes", "Backups: 1 adopted")
	r.await(0, "backup verify 1 --read-all")
	r.await(0, "backup now")
	check()
}

func TestEndTieringAndKeepTheRecords(t *testing.T) {
	long(t, "restarts three nodes twice")
	r := start(t, setup{nodes: 3, speedup: 100, within: 3 * time.Minute})
	r.create("cold", 2, tiered...)
	r.create("txn", 1, tiered...)
	r.write("cold", 30)
	producer := r.transaction("t")
	r.put(producer, "txn", 0, "aborted")
	r.must(producer.EndTransaction(r.ctx, kgo.TryAbort))
	r.must(producer.BeginTransaction())
	r.put(producer, "txn", 0, "committed")
	r.must(producer.EndTransaction(r.ctx, kgo.TryCommit))
	r.ends["txn"] = []int64{4}
	r.offload("cold")
	r.offload("txn")
	r.await(0, "backup now")
	r.write("cold", 5)
	r.want(cli.ExitFailed, "config set cold remote.storage.enable=false --yes",
		"backup restore --topic cold --as cold-local --untiered")
	r.await(0, "backup restore --topic cold --as cold-local --untiered --dry-run", "Do not delete cold: it has 10 offsets")

	r.commit("g", "cold", 1, 7)
	r.await(0, "backup now")
	for _, topic := range []string{"cold", "txn"} {
		out := r.await(0, fmt.Sprintf("backup restore --topic %[1]s --as %[1]s-local --untiered --yes", topic), "no records after the backup")
		if topic == "cold" && !strings.Contains(out, "group seek g cold-local:1 --to 7") {
			t.Fatal(out)
		}
		if topic == "cold" {
			r.await(0, "group seek g cold-local:1 --to 7 --yes")
		}
		r.want(0, fmt.Sprintf("topic delete %[1]s %[1]s-local --yes", topic))
		r.want(0, fmt.Sprintf("topic restore %[1]s-local --as %[1]s --yes", topic))
	}
	r.await(0, "store forget --dry-run", "cold", "loses offsets") // from the trash
	r.want(0, "topic delete --trash --all --yes")

	r.must(os.RemoveAll(r.dir))
	r.restartWithStore("")
	r.await(0, "store forget --yes", "The disks have all records", "has no store")
	r.restartWithStore("")
	r.Nodes[0].Kill()
	r.write("cold", 1)
	r.read("cold", 0)
	r.has("txn", 0, "2=committed 4=new")
	offsets, err := r.admin.FetchOffsets(r.ctx, "g")
	if o, _ := offsets.Lookup("cold", 1); err != nil || o.At != 7 {
		t.Errorf("the group is at %+v: %v", o, err)
	}
}
