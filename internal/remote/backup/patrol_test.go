package backup

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/steps"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

var firstPartition = partition.ID{Topic: uuid.UUID{1}}

// leader leads partitions with one record each. It uploads one for its first backup, and again for the backup that follows Again.
type leader struct {
	*rig
	uploads, onDisk atomic.Int64

	state sync.Mutex // guards again and chunk
	again map[partition.ID]bool
	chunk string // the last one uploaded
}

// withLeader begins after the first backup.
func withLeader(t *testing.T, partitions int, interval time.Duration, test func(*leader)) {
	withRig(t, interval, func(r *rig) {
		l := &leader{rig: r, again: map[partition.ID]bool{}}
		r.member.Uploads = l
		r.apply(&metadata.TopicCreated{Name: "t", TopicID: firstPartition.Topic,
			Partitions: slices.Repeat([]metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}, partitions)})
		r.after(time.Second, 1, 1)
		test(l)
	})
}

func (l *leader) must(err error) {
	if err != nil {
		panic(err)
	}
}

func (l *leader) Backup(_ uint64, partitions []steps.Partition, done func(partition.ID, *metadata.Head)) {
	l.state.Lock()
	defer l.state.Unlock()
	for _, p := range partitions {
		if h := l.Image().Head(p.Topic, p.Index); h == nil || l.again[idOf(p)] {
			l.upload(p, h.NextSequence())
		}
		delete(l.again, idOf(p))
		done(idOf(p), l.Image().Head(p.Topic, p.Index))
	}
}

func (l *leader) upload(p steps.Partition, sequence int64) {
	ctx, f, id := l.Context(), object.Folder{Cluster: "c", Topic: p.Topic, Partition: p.Index}, object.ID{Sequence: sequence, Epoch: p.Epoch}
	records := recordbatch.NewBuilder()
	records.Append(1, nil, []byte("value"))
	batch, err := records.Build(recordbatch.None)
	l.must(err)
	data, e, err := object.Seal(batch, 0, nil, object.BlockBytes)
	l.must(err)
	e.ID, l.chunk = id, f.Name(id, object.KindChunk)
	l.must(l.store.Inner().Put(ctx, l.chunk, data))
	b := object.Builder{Store: l.store.Inner(), Folder: f, PageEntries: 4, NewID: func() object.ID { return id }}
	l.must(b.Add(ctx, e))
	m, err := b.Finish(ctx, object.State{End: 1})
	l.must(err)
	l.apply(&metadata.HeadsCommitted{Leader: 1, Heads: []metadata.HeadChange{{TopicID: p.Topic, Partition: p.Index, Sequence: sequence, End: 1,
		LeaderEpoch: p.Epoch, Manifest: metadata.ManifestRef{Sequence: sequence, Epoch: p.Epoch, Checksum: m.Checksum}}}})
	l.uploads.Add(1)
}

func (l *leader) Again(id partition.ID, _, last int64) (int64, error) {
	l.state.Lock()
	defer l.state.Unlock()
	l.again[id] = l.onDisk.Load() <= last
	return l.onDisk.Load(), nil
}

// lose deletes the last chunk, and returns a function that puts it back. With flip, it leaves a copy with one wrong byte.
func (l *leader) lose(flip bool) (putBack func()) {
	l.state.Lock()
	defer l.state.Unlock()
	s, ctx, name := l.store.Inner(), l.Context(), l.chunk
	data, _, err := s.Read(ctx, name, 1<<20)
	l.must(err)
	if l.must(s.Delete(ctx, name)); flip {
		wrong := slices.Clone(data)
		wrong[65] ^= 1
		l.must(s.Put(ctx, name, wrong))
	}
	return func() { l.must(s.Delete(ctx, name)); l.must(s.Put(ctx, name, data)) }
}

// want lets time pass, and checks the uploads so far, the finding, and the states of the newest backups, by their first letters.
func (l *leader) want(d time.Duration, uploads int64, finding bool, states string) {
	l.Helper()
	time.Sleep(d)
	synctest.Wait()
	resp, err := l.d.Describe(l.Context(), &chronikapi.DescribeBackupsRequest{})
	l.must(err)
	got := ""
	for _, b := range resp.Backups {
		got += map[[2]bool]string{{true, false}: "c", {false, false}: "i", {false, true}: "d"}[[2]bool{b.Complete, b.Damaged}]
	}
	if u := l.d.Stats().Unrepaired; l.uploads.Load() != uploads || u.Backup != 0 != finding || !strings.HasSuffix(got, states) {
		l.Fatalf("%d uploads, finding %+v, backups %s; want %d, %t, %s", l.uploads.Load(), u, got, uploads, finding, states)
	}
}

func TestDamageIsFoundAndRepairedWithoutACommand(t *testing.T) {
	for name, c := range map[string]struct {
		flip   bool
		notice func(*leader)
		within time.Duration
		states string
	}{
		"by a sweep":          {false, func(l *leader) { l.d.Suspect(firstPartition) }, time.Second, "dc"},
		"in an older store":   {false, func(l *leader) { l.d.StoreWentBack() }, time.Second, "dc"},
		"after an election":   {false, func(*leader) {}, afterElection, "dc"},
		"by reading a sample": {true, func(*leader) {}, sampleEvery, "c"}, // the damaged backup has expired
	} {
		t.Run(name, func(t *testing.T) {
			withLeader(t, 1, 100*time.Hour, func(l *leader) {
				l.lose(c.flip)
				c.notice(l)
				l.want(c.within, 2, false, c.states)
			})
		})
	}
}

func TestUnrepairableDamageKeepsBackupsIncompleteAndCausesNoUploads(t *testing.T) {
	withLeader(t, 1, 100*time.Hour, func(l *leader) {
		l.onDisk.Store(1)
		putBack := l.lose(true)
		chunk := l.chunk
		l.member.Losses = func() map[partition.ID]string { return map[partition.ID]string{firstPartition: chunk} }
		l.now(1)
		l.want(time.Second, 1, true, "di")
		l.member.Losses = nil
		l.d.Lead(true, 2) // it finds the mark
		l.want(afterElection+time.Second, 1, true, "di")
		l.want(48*time.Hour, 1, true, "d")
		if next := l.Image().NextBackupNumber(); next != 3 {
			t.Fatalf("the patrol has started %d backups", next-3)
		}
		l.now(2)
		l.want(time.Second, 1, true, "di")
		putBack()
		l.d.Suspect(firstPartition)
		l.want(checkEvery, 1, false, "")
		l.now(3)
		l.want(time.Second, 1, false, "c")
	})
}

func TestALogIsUploadedAgainAtMostOnceADay(t *testing.T) {
	withLeader(t, 1, time.Hour, func(l *leader) {
		for range 2 {
			l.lose(false)
			l.d.Suspect(firstPartition)
			time.Sleep(time.Minute)
		}
		l.want(23*time.Hour, 2, true, "i")
		l.want(2*time.Hour, 3, false, "c")
	})
}

func TestDamageDelaysExpiryByOneRetention(t *testing.T) {
	withLeader(t, 1, 100*time.Hour, func(l *leader) {
		l.now(1)
		l.onDisk.Store(1)
		l.lose(false)
		l.d.Suspect(firstPartition)
		l.want(110*time.Minute, 1, true, "dd")
		if l.want(30*time.Minute, 1, true, "d"); l.Image().Backup(1) != nil {
			t.Error("backup 1 has not expired")
		}
	})
}

func TestNeitherAFailureNorAnElectionEndsTheDelayOfExpiry(t *testing.T) {
	for name, event := range map[string]func(*leader){
		"election": func(l *leader) { l.d.Lead(true, 2) },
		"failure": func(l *leader) {
			l.d.mu.Lock()
			l.d.stats.Err = objstore.ErrNotFound
			l.d.mu.Unlock()
			term, err := l.d.Current()
			if l.must(err); term.withDelay(1) != 2 {
				l.Error("the retention is not doubled")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withLeader(t, 1, 100*time.Hour, func(l *leader) {
				l.now(1)
				l.onDisk.Store(1)
				l.lose(false)
				l.d.Suspect(firstPartition)
				time.Sleep(time.Minute)
				l.now(2)
				l.want(90*time.Minute, 1, true, "i")
				event(l)
				if l.want(5*time.Minute, 1, true, "i"); l.Image().Backup(1) == nil {
					t.Error("backup 1 has expired")
				}
			})
		})
	}
}

func TestDamageOfOnlyAnOlderBackupIsMarked(t *testing.T) {
	withLeader(t, 1, 100*time.Hour, func(l *leader) {
		chunk, head := l.chunk, l.Image().Head(firstPartition.Topic, 0)
		_, err := l.Again(firstPartition, 0, 0)
		l.must(err)
		l.now(1)
		l.want(time.Second, 2, false, "cc")
		term, err := l.d.Current()
		l.must(err)
		term.repair(l.Context(), firstPartition.Topic, 0, head, []damage{{Object: chunk, Problem: "wrong checksum"}}, true)
		f, id, _, _ := object.ParseName(chunk)
		if !slices.Contains(l.store.Inner().(*objstore.Mem).Names(), f.Name(id, object.KindDamaged)) {
			t.Error("the chunk has no mark")
		}
	})
}

func TestABackupThatHasLostAPartIsReplaced(t *testing.T) {
	withLeader(t, 1, 100*time.Hour, func(l *leader) {
		for _, name := range l.store.Inner().(*objstore.Mem).Names() {
			if strings.HasSuffix(name, "image-0000") {
				l.must(l.store.Delete(l.Context(), name))
			}
		}
		l.want(afterElection, 1, false, "dc")
	})
}

func TestAnEmptyMountPointIsNoDamage(t *testing.T) {
	withLeader(t, 1, 100*time.Hour, func(l *leader) {
		// The directory goes away after the patrol has checked the owner.
		l.store.Inject(func(objstore.Op, string) objstore.Fault {
			l.unmounted.Store(true)
			return objstore.Fault{Err: objstore.ErrNotFound}
		})
		l.d.Suspect(firstPartition)
		l.want(3*time.Hour, 1, false, "c")
		l.store.Heal()
		l.unmounted.Store(false)
		l.want(3*time.Hour, 1, false, "c")
		l.after(0, 1, 1)
	})
}

// The requests of the patrol are those for the objects of topics, and the parts of one backup after an election.
func TestChecksOfIdlePartitionsCostFewRequests(t *testing.T) {
	const partitions = 1000
	withLeader(t, partitions, 100*time.Hour, func(l *leader) {
		var requests atomic.Int64
		l.store.Inject(func(_ objstore.Op, name string) (f objstore.Fault) {
			if strings.Contains(name, "/topics/") {
				requests.Add(1)
			}
			return f
		})
		l.want(time.Hour, partitions, false, "c")
		election := requests.Swap(0)
		l.want(24*time.Hour, partitions, false, "c")
		if daily := requests.Load(); election != 2*partitions || daily != 12*sampleChunks*3 {
			t.Errorf("%d requests after an election, and %d a day", election, daily)
		}
	})
}

func TestADamagedChunkNeedsAFullVerification(t *testing.T) {
	for _, flip := range []bool{false, true} {
		withLeader(t, 1, 100*time.Hour, func(l *leader) {
			l.onDisk.Store(1)
			l.lose(flip)
			time.Sleep(sampleEvery + time.Minute)
			synctest.Wait()
			if u := l.d.Stats().Unrepaired; u.Backup == 0 || u.ReadAll != flip {
				l.Errorf("with a flipped bit %t: %+v", flip, u)
			}
		})
	}
}
