package store

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// offloaded starts a cluster whose topic "events" has its first ten records only in the store.
func (r *rig) offloaded(nodes int, partitions int32, sweepEvery time.Duration) {
	r.foundOnServer(nodes, sweepEvery)
	r.create("events", partitions, tiered...)
	r.write("events", 10)
	r.offload("events")
	r.want(0, "backup now")
}

// longListing gives the sweep more orphans in one partition than a page of a listing has.
func longListing(r *rig, nodes int) {
	const orphans = objstore.MaxList + 100
	r.offloaded(nodes, 1, time.Second)
	r.killAll()
	folder, first, _, _ := object.ParseName(r.list("", ".chunk")[0].Name)
	foreign := folder.String() + "notes.txt"
	r.must(r.store.Put(r.ctx, foreign, []byte("not Chronik's")))
	var puts errgroup.Group
	puts.SetLimit(8)
	for i := range uint64(orphans) {
		puts.Go(func() error {
			return r.store.Put(r.ctx, folder.Name(object.ID{Sequence: first.Sequence, Epoch: first.Epoch, Random: i}, object.KindChunk), []byte("orphan"))
		})
	}
	r.must(puts.Wait())
	if n := len(r.list(folder.String(), ".chunk")); n <= orphans {
		r.Fatalf("the listing has %d chunks", n)
	}
	var continued atomic.Bool
	r.proxy.set(func(_ http.ResponseWriter, req *http.Request) bool {
		if q := req.URL.Query(); strings.Contains(q.Get("start-after"), folder.String()) {
			continued.Store(true)
		}
		return true
	})
	r.startAll()
	r.until("the sweep", func() error {
		last := folder.Name(object.ID{Sequence: first.Sequence, Epoch: first.Epoch, Random: orphans - 1}, object.KindChunk)
		if _, _, err := r.store.Read(r.ctx, last, 100); !errors.Is(err, objstore.ErrNotFound) { // listings would compete with the sweep
			return errors.Join(errors.New("the last orphan is left"), err)
		}
		if left := slices.DeleteFunc(r.list(folder.String(), ""), func(o objstore.Object) bool { return o.Size != int64(len("orphan")) }); len(left) > 0 {
			return fmt.Errorf("%d orphans are left", len(left))
		}
		return nil
	})
	if !continued.Load() || len(r.list(folder.String(), foreign)) != 1 {
		r.Errorf("the sweep has not asked for a second page, or has deleted %s", foreign)
	}
	r.read("events", 0)
	r.want(0, "backup verify --read-all", "Intact")
}

// pausedServer lets all requests hang, including a download and a backup (S13).
func pausedServer(r *rig, nodes int) {
	r.offloaded(nodes, 3, time.Second)
	r.server.pause()
	defer r.server.resume()
	waiting := r.connect(kgo.ConsumeTopics("events"), kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()))
	_, cancel := r.background("backup now")
	defer cancel()
	for _, s := range r.Nodes { // one of them is the controller
		s.Kill()
		r.write("events", 10)
		r.onDisk("events", 10)
		s.Restart()
		r.await(0, "topic list")
		r.until("the replicas", r.inSync)
	}
	r.eachNode((*testcluster.Server).Stop)
	r.startAll()
	r.write("events", 10)
	r.onDisk("events", 10)

	r.server.resume()
	for first := map[int32]int64{}; len(first) < len(r.ends["events"]); {
		fetches := waiting.PollFetches(r.ctx)
		r.must(fetches.Err())
		for _, record := range fetches.Records() {
			if _, ok := first[record.Partition]; !ok && record.Offset != 0 {
				r.Fatalf("the consumer that has waited begins at offset %d", record.Offset)
			}
			first[record.Partition] = 0
		}
	}
	r.offload("events")
	r.read("events", 0)
	r.await(0, "backup now", "is complete")
	r.want(0, "backup verify --read-all", "Intact")
}

// changedKeys gives a running cluster keys that the server refuses, and then good ones again.
func changedKeys(r *rig, nodes int) {
	r.offloaded(nodes, 3, time.Hour)
	r.setKeys("revoked", "revoked-secret")
	refused := []string{"does not accept the credentials", r.keys}
	r.await(cli.ExitFailed, "backup verify", refused...)
	r.proxy.set(func(w http.ResponseWriter, req *http.Request) bool { // nodes look at the file only once a second
		if strings.Contains(req.Header.Get("Authorization"), "Credential=revoked/") {
			return true
		}
		teststore.Refuse(w, http.StatusForbidden, "InvalidAccessKeyId", "unknown access key")
		return false
	})
	r.write("events", 10)
	r.logged(append(refused, "cannot upload")...)
	r.want(cli.ExitFailed, "backup now", refused...)
	r.onDisk("events", 10)

	r.proxy.set(nil)
	r.setKeys(teststore.AccessKey, teststore.SecretKey)
	r.offload("events")
	r.read("events", 0)
	r.await(0, "backup now", "is complete")
	for _, s := range r.Nodes {
		if log := s.Log(); strings.Contains(log, "revoked-secret") || strings.Contains(log, teststore.SecretKey) {
			r.Error("a node has logged a secret key")
		}
	}
}

// damagedChunk changes a record that only the store has.
func damagedChunk(r *rig, nodes int) {
	r.offloaded(nodes, 1, time.Hour)
	r.want(0, "config set topic/events local.retention.ms=86400000 --yes")
	r.write("events", 10)
	name := r.list("", ".chunk")[0].Name
	intact, _, err := r.store.Read(r.ctx, name, 1<<20)
	r.must(err)
	damaged := slices.Clone(intact)
	damaged[len(damaged)/2] ^= 1
	r.must(r.store.Put(r.ctx, name, damaged))

	r.want(cli.ExitNo, "backup verify --read-all", "events/0, offsets 0 to", "damaged")
	c := r.connect(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"events": {0: kgo.NewOffset().At(0)}}), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.KeepRetryableFetchErrors())
	if fetches := c.PollFetches(r.ctx); fetches.NumRecords() > 0 || !errors.Is(fetches.Err(), kerr.KafkaStorageError) {
		r.Errorf("a consumer gets %d records and the error %v", fetches.NumRecords(), fetches.Err())
	}
	c.Close()
	r.logged("missing or damaged", "events", name)
	r.onDisk("events", 10)

	r.must(r.store.Put(r.ctx, name, intact))
	r.want(0, "backup verify --read-all", "Intact")
	r.read("events", 0)
}
