package sweep

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/uuid"
)

var topicID = uuid.UUID{1}

// rig is a cluster with the topic "t", which has 3 partitions in leader epoch 0, and the catalog of its backups.
type rig struct {
	*testing.T
	*Sweeper
	mem    *objstore.Mem
	faulty *objstore.Faulty
	random uint64
	saved  map[int64][]metadata.PartitionHead
	// foreign is the result of the owner's checks.
	foreign error

	mu sync.Mutex // guards im
	im *metadata.Image
}

func newRig(t *testing.T) *rig {
	r := &rig{T: t, mem: objstore.NewMem(), im: metadata.Empty(), saved: map[int64][]metadata.PartitionHead{}}
	r.mem.PageSize, r.faulty = 4, objstore.NewFaulty(r.mem)
	r.Sweeper = &Sweeper{Store: r.faulty, ClusterID: "c", Cluster: r, Owner: r, Catalog: r, NowMs: func() int64 { return time.Now().UnixMilli() },
		GraceMs: Grace.Milliseconds(), MaxManifests: 4,
		Lease: func(ctx context.Context) (context.Context, context.CancelFunc) {
			return context.WithTimeout(ctx, Lease)
		},
		Parallel: func(n int, do func(int) error) (err error) {
			for i := 0; i < n && err == nil; i++ {
				err = do(i)
			}
			return err
		}}
	p := metadata.PartitionState{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}
	r.apply(&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.StoreVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}},
		&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: 1, Incarnation: uuid.UUID{1}, DiskID: uuid.UUID{1}},
		&metadata.StoreCreated{URL: "memory", TimestampMs: r.NowMs()}, &metadata.TopicCreated{Name: "t", TopicID: topicID, Partitions: []metadata.PartitionState{p, p, p}})
	return r
}

func (r *rig) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

func (r *rig) apply(events ...metadata.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, ev := range events {
		b := metadata.NewBatch(r.im)
		r.must(b.Apply(r.im.Offset()+1, ev))
		r.im, _ = b.Done()
	}
}

func (r *rig) Image() *metadata.Image {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.im
}

func (r *rig) Still(context.Context) (*metadata.Image, error) { return r.Image(), nil }
func (r *rig) Check(context.Context) (int64, error)           { return 0, r.foreign }
func (r *rig) Advance(context.Context, int64) (int64, error)  { return 0, r.foreign }
func (r *rig) Folders() []string                              { return []string{"c/backups/index/", "c/backups/parts/"} }

func (r *rig) RecordSweep(_ context.Context, s metadata.Sweep, cleared []uuid.UUID) error {
	r.apply(&metadata.StoreSwept{Sweep: s, Cleared: cleared})
	return nil
}

func (r *rig) Garbage(*metadata.Image) func(string) bool {
	return func(name string) bool { return strings.HasSuffix(name, "expired") }
}

func (r *rig) Heads(_ context.Context, b *metadata.Backup, visit func(uuid.UUID, int32, *metadata.Head)) error {
	if r.saved[b.Number] == nil {
		return objstore.ErrNotFound
	}
	for _, h := range r.saved[b.Number] {
		visit(h.TopicID, h.Partition, &h.Head)
	}
	return nil
}

func (r *rig) put(name string) string {
	r.must(r.mem.Put(r.Context(), name, []byte("x")))
	return name
}

func folder(n int32) object.Folder { return object.Folder{Cluster: "c", Topic: topicID, Partition: n} }

func (r *rig) orphan(n int32, sequence int64) string {
	r.random++
	return r.put(folder(n).Name(object.ID{Sequence: sequence, Random: r.random}, object.KindChunk))
}

// upload commits a head with offsets start to end-1, each in a chunk, and 2 chunks to a page.
func (r *rig) upload(n int32, start, end int64) {
	f, h := folder(n), cmp.Or(r.im.Head(topicID, n), &metadata.Head{})
	b := object.Builder{Store: r.mem, Folder: f, PageEntries: 2, NewID: func() object.ID {
		r.random++
		return object.ID{Sequence: h.Sequence + 1, Random: r.random}
	}}
	if ref := h.Manifest; !ref.IsZero() {
		m, err := object.ReadManifest(r.Context(), r.mem, f, object.ID{Sequence: ref.Sequence, Random: ref.Random}, ref.Checksum)
		r.must(err)
		r.must(b.Keep(object.Pages(r.Context(), r.mem, f), m, start))
	}
	for offset := h.End; offset < end; offset++ {
		e := object.Entry{ID: b.NewID(), Base: offset, End: offset + 1, DataBytes: 100, FooterBytes: 100}
		r.put(f.Name(e.ID, object.KindChunk))
		r.must(b.Add(r.Context(), e))
	}
	m, err := b.Finish(r.Context(), object.State{LogStart: start, End: end})
	r.must(err)
	r.apply(&metadata.HeadsCommitted{Leader: 1, Heads: []metadata.HeadChange{{TopicID: topicID, Partition: n, LogStart: start, Sequence: m.Sequence, End: end,
		Manifest: metadata.ManifestRef{Sequence: m.Sequence, Random: m.Random, Checksum: m.Checksum}}}})
}

func (r *rig) backup() {
	number := r.im.NextBackupNumber()
	for h := range r.im.Heads() {
		r.saved[number] = append(r.saved[number], *h)
	}
	r.apply(&metadata.BackupCommitted{Backup: metadata.Backup{Number: number}})
}

func (r *rig) sweep() Result {
	r.Helper()
	result, err := r.Sweep(r.Context())
	r.must(err)
	return result
}

func (r *rig) count(suffix string) int {
	return len(slices.DeleteFunc(r.mem.Names(), func(name string) bool { return !strings.HasSuffix(name, suffix) }))
}

func TestDeletesWhatNothingRefersTo(t *testing.T) {
	r := newRig(t)
	for round := range int64(4) { // the log starts are 0, 1, 2 and 3, of which the odd ones are within a page
		for n := range int32(3) {
			r.upload(n, round, 6+round)
		}
		r.backup()
	}
	r.apply(&metadata.BackupsExpired{Numbers: []int64{1}})
	r.orphan(0, 4)
	stay := []string{r.orphan(0, 5), r.put(folder(0).String() + "notes.txt"), r.put("c/topics/notes/0/x"), r.orphan(3, 0),
		r.put(object.Folder{Cluster: "c", Topic: uuid.UUID{2}}.Name(object.ID{}, object.KindChunk))}
	r.put("c/backups/parts/expired")
	descriptor := r.put("c/backups/index/expired")
	var deleted []string
	reads := map[string]int{}
	r.faulty.Inject(func(op objstore.Op, name string) objstore.Fault {
		if op == objstore.OpDelete {
			deleted = append(deleted, name)
		} else if op == objstore.OpRead {
			if reads[name]++; reads[name] > 1 {
				t.Errorf("%s is read again", name)
			}
		}
		return objstore.Fault{}
	})
	result := r.sweep()
	// Each partition loses its first manifest and the chunk with offset 0.
	if result.Objects != 3*2+3 || result.Skipped != 2 || deleted[0] != descriptor || r.im.LastSweep() != result.Sweep {
		t.Errorf("%+v: %v", result, deleted)
	}
	for _, name := range stay {
		if slices.Contains(deleted, name) {
			t.Errorf("%s was deleted", name)
		}
	}
	r.faulty.Heal()
	r.apply(&metadata.BackupsExpired{Numbers: []int64{2, 3}},
		&metadata.SetLeader{Name: "t", TopicID: topicID, Leader: 1, LeaderEpoch: 1, PartitionEpoch: 1, ISR: []int32{1}}) // stay[0] can no longer be committed
	if r.sweep(); r.count(".manifest") != 3 || r.count(".chunk") != 3*6+2 || r.count(".page") != 3*3 {
		t.Errorf("left: %v", r.mem.Names())
	}
}

func TestWhatCannotBeReadStays(t *testing.T) {
	r := newRig(t)
	r.upload(0, 0, 5)
	r.upload(1, 0, 5)
	r.backup()
	r.orphan(0, 1)
	r.orphan(1, 1)
	names := r.mem.Names()
	r.put(names[slices.IndexFunc(names, func(name string) bool { return strings.HasSuffix(name, ".page") })])
	saved := r.saved[1]
	r.saved[1] = nil
	if result, err := r.Sweep(t.Context()); !errors.Is(err, ErrBackup) || result.Objects != 0 || r.im.LastSweep().TimestampMs != 0 {
		t.Errorf("with an unreadable backup: %+v, %v", result, err)
	}
	r.saved[1] = saved
	if result := r.sweep(); result.Objects != 1 || result.Skipped != 1 || !strings.Contains(result.Reasons[0], ".page") {
		t.Errorf("with a damaged page: %+v", result)
	}
}

func TestTombstoneOutlastsBackupsAndLateUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.upload(0, 0, 5)
		r.backup()
		r.apply(&metadata.TopicDeleted{Name: "t", TopicID: topicID, TimestampMs: r.NowMs()})
		r.GraceMs = 0
		if result := r.sweep(); result.Objects != 0 || result.Cleared != 0 {
			t.Errorf("while a backup has the topic: %+v", result)
		}
		r.apply(&metadata.BackupsExpired{Numbers: []int64{1}})
		r.GraceMs = Grace.Milliseconds()
		if result := r.sweep(); len(r.mem.Names()) != 0 || result.Cleared != 0 {
			t.Errorf("right after the deletion: %+v", result)
		}
		r.orphan(2, 9)
		time.Sleep(Grace)
		r.ExpiryMs = func() int64 { return 0 }
		if result := r.sweep(); result.Cleared != 0 {
			t.Errorf("while expiry waits: %+v", result)
		}
		r.ExpiryMs = r.NowMs
		if result := r.sweep(); len(r.mem.Names()) != 0 || result.Cleared != 1 || r.im.Tombstone(topicID).Stored {
			t.Errorf("later: %+v", result)
		}
	})
}

// Each delete takes 10 s, so a lease covers one. During the third the cluster loses its prefix, or claims it.
func TestStopsWithinALease(t *testing.T) {
	lost := errors.New("foreign")
	for want, happens := range map[error]func(*rig){
		lost:      func(r *rig) { r.foreign = lost },
		ErrNotNow: func(r *rig) { r.apply(&metadata.StoreClaimed{URL: "memory"}) },
	} {
		synctest.Test(t, func(t *testing.T) {
			r, deletes := newRig(t), 0
			for range 9 {
				r.orphan(0, 0)
			}
			r.faulty.Inject(func(op objstore.Op, _ string) (f objstore.Fault) {
				if op == objstore.OpDelete {
					if deletes, f.Delay = deletes+1, 10*time.Second; deletes == 3 {
						happens(r)
					}
				}
				return f
			})
			if result, err := r.Sweep(t.Context()); !errors.Is(err, want) || result.Objects != 2 || len(r.mem.Names()) != 7 {
				t.Errorf("%+v, %v", result, err)
			}
		})
	}
}

func TestRestartsNeitherSkipNorRepeatASweep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		run := func(leads bool, d time.Duration) Stats {
			runner := NewRunner(r.Sweeper, 24*time.Hour, slog.New(slog.DiscardHandler))
			runner.Lead(leads, 1)
			ctx, cancel := context.WithTimeout(t.Context(), d)
			defer cancel()
			r.must(runner.Run(ctx))
			return runner.Stats()
		}
		for i, want := range []int64{0, 0, 1, 0, 1, 0} {
			if s := run(true, 10*time.Hour); s.Sweeps != want {
				t.Errorf("process %d: %+v", i, s)
			}
		}
		if s := run(false, 48*time.Hour); s.Sweeps != 0 {
			t.Errorf("a node that is not the controller: %+v", s)
		}
		r.faulty.Always(objstore.Fault{Err: objstore.ErrDenied})
		if s := run(true, 10*time.Minute); s.Failures != 4 || !errors.Is(s.Err, objstore.ErrDenied) {
			t.Errorf("an outage: %+v", s)
		}
		r.faulty.Heal()
		r.apply(&metadata.StoreSwept{Sweep: metadata.Sweep{TimestampMs: time.Now().AddDate(1, 0, 0).UnixMilli()}})
		if s := run(true, time.Hour); s.Sweeps != 1 {
			t.Errorf("after a sweep with a wrong clock: %+v", s)
		}
	})
}

func TestAMarkStaysAsLongAsItsChunk(t *testing.T) {
	r := newRig(t)
	r.upload(0, 0, 2)
	for _, name := range r.mem.Names() {
		if base, ok := strings.CutSuffix(name, ".chunk"); ok {
			r.put(base + ".damaged")
		}
	}
	r.upload(0, 1, 3)
	if r.sweep(); r.count(".damaged") != 1 || r.count(".chunk") != 2 {
		t.Errorf("the store has %q", r.mem.Names())
	}
}

func TestTopicCreatedDuringASweepIsNotReported(t *testing.T) {
	r, id := newRig(t), uuid.UUID{2}
	r.put(object.Folder{Cluster: "c", Topic: id}.Name(object.ID{}, object.KindChunk))
	create := sync.OnceFunc(func() {
		r.apply(&metadata.TopicCreated{Name: "new", TopicID: id, Partitions: []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}})
	})
	r.faulty.Inject(func(objstore.Op, string) objstore.Fault {
		create()
		return objstore.Fault{}
	})
	if result := r.sweep(); result.Skipped != 0 || r.count(".chunk") != 1 {
		t.Errorf("%+v, left: %v", result, r.mem.Names())
	}
}

func TestReportsPartitionsThatLackAnObject(t *testing.T) {
	for name, harm := range map[string]func(r *rig, chunk string){
		"":          func(*rig, string) {},
		"missing":   func(r *rig, chunk string) { r.must(r.mem.Delete(r.Context(), chunk)) },
		"truncated": func(r *rig, chunk string) { r.must(r.mem.Delete(r.Context(), chunk)); r.put(chunk) },
		"marked":    func(r *rig, chunk string) { r.put(strings.TrimSuffix(chunk, "chunk") + "damaged") },
		"manifest":  func(r *rig, _ string) { r.deleteAll(".manifest") },
		"folder":    func(r *rig, _ string) { r.deleteAll("") },
	} {
		r := newRig(t)
		var got, want []int32
		r.Suspect = func(_ uuid.UUID, n int32) { got = append(got, n) }
		r.upload(0, 0, 5)
		r.upload(1, 0, 5)
		var chunk string
		for _, name := range r.mem.Names() {
			if strings.HasSuffix(name, ".chunk") { // give it the size of its entry
				r.must(errors.Join(r.mem.Delete(r.Context(), name), r.mem.Put(r.Context(), name, make([]byte, 200))))
				chunk = max(chunk, name)
			}
		}
		if harm(r, chunk); name != "" {
			want = []int32{1}
		}
		if r.sweep(); !slices.Equal(got, want) {
			t.Errorf("%q: reported %v", name, got)
		}
	}
}

// deleteAll deletes the objects of partition 1 that have a suffix.
func (r *rig) deleteAll(suffix string) {
	for _, name := range r.mem.Names() {
		if strings.HasPrefix(name, folder(1).String()) && strings.HasSuffix(name, suffix) {
			r.must(r.mem.Delete(r.Context(), name))
		}
	}
}
