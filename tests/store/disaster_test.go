package store

import (
	"errors"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// allIsLost kills all nodes during uploads, loses all disks, and kills all nodes of the new cluster during the restore.
func allIsLost(r *rig, nodes int) {
	r.foundOnServer(nodes, 2*time.Second)
	r.create("events", 4, tiered...)
	r.create("orders", 4)
	for range 3 {
		r.write("events", 200)
		r.write("orders", 200)
		r.want(0, "backup now")
	}
	r.write("orders", 1000)
	var end func()
	r.killAtChunk(2, func() { _, end = r.background("backup now") })
	end()
	r.startAll()
	r.write("events", 1000)
	r.offload("events")
	r.read("events", 0)
	r.await(0, "group seek billing orders --to end --yes")
	r.await(0, "backup now", "is complete")
	r.want(0, "backup verify --read-all", "Intact")

	saved := map[string][]int64{"events": slices.Clone(r.ends["events"]), "orders": slices.Clone(r.ends["orders"])}
	r.write("events", 10) // the head moves on, and the backup must not
	r.write("orders", 10)
	r.offload("events")
	r.eachNode(func(s *testcluster.Server) error { s.Kill(); return os.RemoveAll(s.Dir) })
	old := strings.TrimSuffix(r.list("", "/owner")[0].Name, "owner")

	r.foundOnServer(nodes, 2*time.Second)
	r.ends = saved
	r.await(0, "backup restore --dry-run", "2 topics")
	defer r.unchanged(old)()
	r.killAtChunk(5, func() { _, end = r.background("backup restore --yes") })
	end()
	r.startAll()
	r.want(0, "backup restore --timeout 1m", "Restored backup")
	offsets, err := r.admin.FetchOffsets(r.ctx, "billing")
	if r.must(err); len(offsets["orders"]) != len(saved["orders"]) {
		r.Errorf("the group has the offsets %v", offsets)
	}
	offsets.Each(func(o kadm.OffsetResponse) {
		if o.At != saved["orders"][o.Partition] {
			r.Errorf("the group is at offset %d of partition %d, want %d", o.At, o.Partition, saved["orders"][o.Partition])
		}
	})
	for _, topic := range slices.Sorted(maps.Keys(saved)) {
		r.write(topic, 100)
		r.read(topic, 0)
	}
	r.offload("events")
	r.await(0, "backup now", "is complete")
	r.logged("swept the store")
	r.want(0, "backup verify --read-all", "Intact")
}

// killedAfterAnswers kills all nodes as soon as they have acknowledged DeleteRecords on a tiered topic, or `backup keep`. The store refuses
// all requests meanwhile, so only the disks can remember.
func killedAfterAnswers(r *rig, nodes int) {
	r.foundOnServer(nodes, time.Hour)
	r.create("events", 1, tiered...)
	r.write("events", 20)
	r.offload("events")
	r.want(0, "backup now")
	r.want(0, "config set events local.retention.ms=-2 --yes")
	killAfter := func(request func()) {
		r.proxy.set(func(w http.ResponseWriter, _ *http.Request) bool {
			teststore.Refuse(w, http.StatusForbidden, "AccessDenied", "Access Denied")
			return false
		})
		request()
		r.killAll()
		r.proxy.set(nil)
		r.startAll()
	}

	for _, start := range []int64{5, 25} { // among the records that only the store has, and among those that only the disks have
		killAfter(func() {
			r.write("events", 10)
			r.until("the deletion", func() error { return r.deleteRecords("events", start) })
		})
		var starts kadm.ListedOffsets
		r.until("the log start", func() (err error) {
			if starts, err = r.admin.ListStartOffsets(r.ctx, "events"); err == nil && len(starts["events"]) == 0 {
				return errors.New("the partition is not listed")
			}
			return errors.Join(err, starts.Error())
		})
		if got := starts["events"][0].Offset; got != start {
			r.Fatalf("the log starts at %d, want %d", got, start)
		}
		r.read("events", start)
	}

	killAfter(func() { r.await(0, "backup keep 1", "is kept until") })
	for _, from := range []string{"", " --from " + r.url()} {
		r.await(0, "backup list 1 -o json"+from, `"keptUntilReleased": true`)
	}
	r.await(0, "backup now", "is complete")
	r.want(0, "backup verify --read-all", "Intact")
	r.want(0, "backup verify 1 --read-all", "Intact")
}

// manyPartitions reads more partitions from the store than a node downloads at once (S12).
func manyPartitions(r *rig, nodes int) {
	const partitions = 200
	r.foundOnServer(nodes, time.Hour)
	r.create("wide", partitions, tiered...)
	for range 2 {
		r.write("wide", 30)
		r.offload("wide")
	}
	var downloads atomic.Int64
	r.proxy.set(func(_ http.ResponseWriter, req *http.Request) bool {
		if req.Method == http.MethodGet && strings.HasSuffix(req.URL.Path, ".chunk") {
			downloads.Add(1)
		}
		return true
	})
	r.read("wide", 0)
	chunks, n := int64(len(r.list("", ".chunk"))), downloads.Load()
	if r.Logf("%d requests for %d chunks", n, chunks); n < 2*partitions || n > 3*chunks {
		r.Error("each chunk should be read once, with one request for its block and footer")
	}
}

// oldCopy starts a cluster from earlier copies of its disks, which lack the newest heads and backups (S6).
func oldCopy(r *rig, nodes int) {
	r.foundOnServer(nodes, time.Second)
	r.create("events", 2, tiered...)
	r.write("events", 10)
	r.offload("events")
	r.want(0, "backup now")
	r.killAll()
	r.eachNode(func(s *testcluster.Server) error { return exec.Command("cp", "-Rp", s.Dir, s.Dir+".copy").Run() })
	r.startAll()
	r.write("events", 10)
	r.offload("events")
	r.await(0, "backup now")
	r.killAll()
	swap := func(aside, from string) {
		r.eachNode(func(s *testcluster.Server) error {
			if err := os.Rename(s.Dir, s.Dir+aside); err != nil {
				return err
			}
			return os.Rename(s.Dir+from, s.Dir)
		})
		r.startAll()
		r.reconnect()
	}

	r.proxy.set(func(_ http.ResponseWriter, req *http.Request) bool {
		if req.Method != http.MethodGet {
			r.Errorf("the copy has sent %s %s", req.Method, req.URL.Path)
		}
		return true
	})
	swap(".newest", ".copy")
	r.ends["events"] = []int64{10, 10}
	r.logged("uploads and sweeps are stopped", "another copy", "store claim")
	r.write("events", 30)
	r.want(cli.ExitFailed, "backup now", "another copy", "store claim")
	r.logged("cannot sweep the store", "another copy")
	r.logged("cannot upload to the store")
	r.onDisk("events", 10)
	r.read("events", 0)
	r.killAll()
	r.proxy.set(nil)

	swap(".copy", ".newest")
	r.ends["events"] = []int64{20, 20}
	r.read("events", 0)
	r.await(0, "backup now")
	r.want(0, "backup verify --read-all", "Intact")
}
