package runner

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/remote/tier/upload/uploadtest"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

const (
	chunkBytes = 40 * uploadtest.BatchBytes
	latency    = 50 * time.Millisecond
)

// fixture is a node whose store needs some time for each request.
type fixture struct {
	*testing.T
	*uploadtest.Node
	objstore.Store
	r              *Runner
	done           atomic.Int64
	inFlight, most atomic.Int64 // bytes of chunks
	attempts       uint64

	mu    sync.Mutex
	lines bytes.Buffer
}

func run(t *testing.T, partitions int, settings map[string]string, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t, Node: uploadtest.New(t, partitions, settings)}
		f.Store = f.Node.Store
		f.Node.Store.Always(objstore.Fault{Delay: latency})
		f.r = New(Options{Upload: upload.Options{Store: f, Owner: f.Node, Scheduled: true, ChunkBytes: chunkBytes}, ClusterID: uploadtest.Cluster,
			Node: f, Commit: f.Commit, MemoryBytes: 2 * chunkBytes, Logger: slog.New(slog.NewTextHandler(f, nil))})
		var running sync.WaitGroup
		running.Go(func() { _ = f.r.Run(t.Context()) })
		t.Cleanup(running.Wait)
		test(f)
	})
}

func (f *fixture) Write(b []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.lines.Write(b)
}

func (f *fixture) Put(ctx context.Context, name string, data []byte) error {
	if strings.HasSuffix(name, ".chunk") {
		n := f.inFlight.Add(int64(len(data)))
		defer f.inFlight.Add(-int64(len(data)))
		f.mu.Lock()
		f.most.Store(max(f.most.Load(), n))
		f.mu.Unlock()
	}
	return f.Store.Put(ctx, name, data)
}

func (f *fixture) Led() (led []Led) {
	for _, r := range f.Replicas {
		if !r.Deposed.Load() {
			led = append(led, Led{r.Local.ID(), r.Epoch()})
		}
	}
	return led
}

func (f *fixture) Open(led Led) Leader { return f.Replicas[led.ID.Partition] }

func (f *fixture) backup() {
	f.attempts++
	f.done.Store(0)
	for range 2 { // the controller repeats its call
		f.r.Backup(f.attempts, f.Led(), func(id partition.ID, h *metadata.Head) {
			if h != f.Replicas[id.Partition].Head() {
				f.Errorf("%s reports the head %+v", id, h)
			}
			f.done.Add(1)
		})
	}
}

func (f *fixture) after(d time.Duration, done, events int64) {
	f.Helper()
	time.Sleep(d)
	if synctest.Wait(); f.done.Load() != done || f.Events.Load() != events {
		f.Fatalf("%d partitions are done after %d events, expected %d and %d", f.done.Load(), f.Events.Load(), done, events)
	}
}

func TestAThousandPartitionsShareOneEvent(t *testing.T) {
	run(t, 1000, nil, func(f *fixture) {
		for _, r := range f.Replicas {
			r.Produce(1)
		}
		f.backup()
		f.after(4*time.Second, 1000, 1)
		if calls := f.Node.Store.Counts().Calls; calls[objstore.OpPut] != 2000 || calls[objstore.OpRead] > 5 {
			f.Fatalf("requests: %v", calls)
		}
		f.backup()
		if f.after(time.Second, 1000, 1); f.r.workers != 0 {
			f.Fatalf("%d workers remain", f.r.workers)
		}
	})
}

func TestLargeLogsShareTheMemoryAndLetSmallOnesThrough(t *testing.T) {
	run(t, 6, nil, func(f *fixture) {
		for i, r := range f.Replicas {
			r.Produce(1 + min(i, 1)*400)
		}
		f.backup()
		for f.r.Waiting(f.Replicas[0].Local.ID()) != "its head is being committed" {
			time.Sleep(latency)
		}
		if chunks := f.r.Stats().Chunks; chunks > 15 {
			f.Fatalf("the small log has waited for %d chunks", chunks)
		}
		if f.after(4*time.Second, 6, 1); f.most.Load() > 2*chunkBytes+400 {
			f.Fatalf("%d bytes were in flight", f.most.Load())
		}
		f.Replicas[5].Matches(401)
	})
}

func TestAnOpenTransactionDelaysOthersOnlyBriefly(t *testing.T) {
	run(t, 3, nil, func(f *fixture) {
		for _, r := range f.Replicas {
			r.Produce(2)
		}
		f.Replicas[1].Write(7)
		f.Replicas[2].Write(8)
		f.backup()
		f.after(time.Second, 0, 0)
		f.Replicas[1].Mark(7, true)
		f.after(7*time.Second+100*time.Millisecond, 2, 1)
		s := f.r.Stats().Topics[0]
		if len(s.Blocked) != 1 || s.Blocked[0].Partition != 2 || s.Blocked[0].ProducerID != 8 || s.WaitingBytes != 3*uploadtest.BatchBytes ||
			s.OldestWaitingMs != 1 || s.StoredBytes == 0 || !strings.Contains(f.r.Waiting(f.Replicas[2].Local.ID()), "producer 8") {
			f.Fatalf("%+v", s)
		}
		f.after(9*time.Minute, 2, 2) // it has committed what is below the transaction
		f.Replicas[2].Matches(2)
		f.Replicas[2].Mark(8, false)
		f.after(2*time.Second, 3, 3)
		if s := f.r.Stats().Topics[0]; s.WaitingBytes != 0 || s.OldestWaitingMs != 0 || s.Blocked != nil {
			f.Fatalf("%+v", s)
		}
	})
}

func TestAnOutageCausesFewRequestsAndLines(t *testing.T) {
	run(t, 50, nil, func(f *fixture) {
		for _, r := range f.Replicas {
			r.Produce(1)
		}
		f.Node.Store.Always(objstore.Fault{Err: objstore.ErrDenied})
		f.backup()
		f.after(4*time.Minute, 0, 0)
		s, calls := f.r.Stats().Topics[0], f.Node.Store.Counts().Calls
		if s.Failing != 50 || !errors.Is(s.Err, objstore.ErrDenied) || calls[objstore.OpRead] > 240 || calls[objstore.OpPut] > 0 {
			f.Fatalf("%+v, requests: %v", s, calls)
		}
		f.Node.Store.Heal()
		time.Sleep(time.Minute)
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.done.Load() != 50 || f.Events.Load() > 6 || strings.Count(f.lines.String(), "\n") != 2 {
			f.Fatalf("%d done in %d events, and the log:\n%s", f.done.Load(), f.Events.Load(), &f.lines)
		}
	})
}

func TestAHungStoreDoesNotKeepTheRunnerFromEnding(t *testing.T) {
	run(t, 3, nil, func(f *fixture) {
		f.Replicas[0].Produce(1)
		f.Node.Store.Always(objstore.Fault{Hang: true})
		f.backup()
		f.after(time.Minute, 2, 0)
	})
}

func TestRetentionChecksReleaseLocalData(t *testing.T) {
	run(t, 4, map[string]string{"remote.storage.enable": "true"}, func(f *fixture) {
		f.after(2*time.Second, 0, 1)
		for _, r := range f.Replicas {
			r.Produce(100)
		}
		if f.after(6*time.Minute, 0, 1); f.r.Stats().Chunks != 8 {
			f.Fatalf("%d full chunks were uploaded", f.r.Stats().Chunks)
		}
		// Another event, so that the owner has the present heads but not the next ones.
		f.Commit(f.Context(), []metadata.HeadChange{{TopicID: f.Replicas[3].Folder.Topic, Partition: 3, LeaderEpoch: f.Replicas[3].Epoch(), LogStart: 1, StartOnly: true}})
		f.OwnerLag.Store(1)
		f.Replicas[3].Deposed.Store(true)
		for _, r := range f.Replicas {
			r.Policy.Store(&upload.Retention{ExpiredBeforeMs: math.MinInt64, Bytes: -1, Wanted: 90})
		}
		if f.after(5*time.Minute, 0, 3); f.Replicas[0].Released.Load() != 0 {
			f.Fatal("released before the owner had the head")
		}
		f.OwnerLag.Store(0)
		f.after(40*time.Second, 0, 3)
		for i, want := range []int64{90, 90, 90, 0} {
			if got := f.Replicas[i].Released.Load(); got != want {
				f.Fatalf("partition %d is released up to %d", i, got)
			}
		}
	})
}

// Uploads that succeed must not end the failure, because it becomes a finding only after a minute.
func TestStoppedLocalRetentionStaysAFailureUntilTheTrim(t *testing.T) {
	run(t, 1, map[string]string{"remote.storage.enable": "true"}, func(f *fixture) {
		r := f.Replicas[0]
		f.after(2*time.Second, 0, 1)
		r.Produce(100)
		f.backup()
		f.after(time.Minute, 1, 2)
		name := r.Folder.Name(r.Stored().Chunks[0].ID, object.KindChunk)
		if err := errors.Join(r.Local.AdvanceStart(10), f.Objects.Delete(f.Context(), name)); err != nil {
			f.Fatal(err)
		}
		r.Policy.Store(&upload.Retention{ExpiredBeforeMs: math.MinInt64, Bytes: -1, Wanted: 90})
		time.Sleep(6 * time.Minute)
		since := f.r.Stats().Topics[0].ErrSince
		r.Produce(100)
		f.backup()
		f.after(time.Minute, 1, 3)
		want := "local retention has stopped: " + name + " is missing or damaged, and the disks have its records only from offset 10"
		if s := f.r.Stats().Topics[0]; s.Err == nil || s.Err.Error() != want || !s.ErrSince.Equal(since) || r.Released.Load() != 0 {
			f.Fatalf("%+v, first since %v, released up to %d", s, since, r.Released.Load())
		}
		f.Commit(f.Context(), []metadata.HeadChange{{TopicID: r.Folder.Topic, LeaderEpoch: r.Epoch(), LogStart: 10, StartOnly: true}})
		time.Sleep(11 * time.Minute)
		if s := f.r.Stats().Topics[0]; s.Failing != 0 || r.Released.Load() != 90 || r.Stored().Chunks[0].Base != 10 {
			f.Fatalf("after the trim: %+v, released up to %d", s, r.Released.Load())
		}
	})
}

func TestTieringEndsAlthoughTheRetentionCheckFails(t *testing.T) {
	run(t, 1, map[string]string{"remote.storage.enable": "true"}, func(f *fixture) {
		r := f.Replicas[0]
		f.after(2*time.Second, 0, 1)
		r.Produce(3)
		f.backup()
		f.after(time.Second, 1, 2)
		r.Elect() // the next leader has to read the manifest
		f.Node.Store.Always(objstore.Fault{Err: objstore.ErrInjected})
		if f.after(5*time.Minute, 1, 2); f.r.Stats().Topics[0].Failing != 1 {
			f.Fatalf("%+v", f.r.Stats())
		}
		f.Set("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
		if f.after(time.Minute, 1, 3); r.Head().Tiered || f.r.Stats().Topics[0].Failing != 0 {
			f.Fatalf("%+v, %+v", r.Head(), f.r.Stats())
		}
	})
}

func TestAProposedHeadDoesNotWaitForItself(t *testing.T) {
	run(t, 2, nil, func(f *fixture) {
		f.Replicas[0].Produce(1)
		f.Replicas[1].Write(7)
		f.backup()
		f.after(time.Second, 0, 0)
		f.r.checkAll()
		f.Replicas[1].Mark(7, true)
		f.after(2*time.Second, 2, 1)
	})
}

func TestRecordsOfALostObjectStayOnDisk(t *testing.T) {
	run(t, 1, map[string]string{"remote.storage.enable": "true"}, func(f *fixture) {
		r := f.Replicas[0]
		f.after(2*time.Second, 0, 1)
		r.Produce(3)
		f.backup()
		r.Policy.Store(&upload.Retention{ExpiredBeforeMs: math.MinInt64, Bytes: -1, Wanted: 3})
		if f.after(5*time.Minute, 1, 2); r.Released.Load() != 3 {
			f.Fatalf("released up to %d", r.Released.Load())
		}
		f.r.Again(r.Local.ID(), r.Head().Sequence)
		if r.Released.Load() != 0 {
			f.Fatal("local retention may delete the only copy")
		}
		if time.Sleep(20 * time.Second); r.Head().Sequence != 3 {
			f.Fatalf("the repair waits for a retention check: %+v", r.Head())
		}
		if f.after(6*time.Minute, 1, 3); r.Released.Load() != 3 {
			f.Fatalf("released up to %d after the upload", r.Released.Load())
		}
	})
}

func TestTrimGivesUpTheTransactionsOfALostManifest(t *testing.T) {
	store := objstore.NewFaulty(objstore.NewMem())
	read := Spanning(store, uploadtest.Cluster)
	h := metadata.Head{Sequence: 1, Manifest: metadata.ManifestRef{Sequence: 1, Size: 1}, LogStart: 8, End: 9, Tiered: true, Spanning: 1}
	if _, err := read(t.Context(), partition.ID{}, &h); !errors.Is(err, objstore.ErrNotFound) {
		t.Errorf("with a stored record left: %v", err)
	}
	h.LogStart = h.End
	if list, err := read(t.Context(), partition.ID{}, &h); err != nil || len(list) > 0 {
		t.Errorf("after the trim: %v, %v", list, err)
	}
	store.Always(objstore.Fault{Err: objstore.ErrInjected})
	if _, err := read(t.Context(), partition.ID{}, &h); !errors.Is(err, objstore.ErrInjected) {
		t.Errorf("during an outage: %v", err)
	}
}

// A mirror hurries all the time, and must not keep its records on the disk by that (X26).
func TestHurriedHeadsLeaveTurnsForReleases(t *testing.T) {
	run(t, 1, map[string]string{"remote.storage.enable": "true"}, func(f *fixture) {
		r := f.Replicas[0]
		f.after(2*time.Second, 0, 1)
		r.Policy.Store(&upload.Retention{ExpiredBeforeMs: math.MinInt64, Bytes: -1, Wanted: math.MaxInt64})
		for range 600 { // a minute, which has no retention check
			r.Produce(1)
			f.r.Hurry(f.Led()[0].ID)
			time.Sleep(100 * time.Millisecond)
		}
		if end, released := r.Head().End, r.Released.Load(); end < 400 || released < 400 {
			f.Fatalf("stored up to %d, and released up to %d", end, released)
		}
	})
}
