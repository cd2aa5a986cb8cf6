package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

const (
	archiveSegments  = 30
	batchesInSegment = 4 // with smallSegments and segmented
	archiveEnd       = archiveSegments * batchesInSegment
)

// removalFixture is a store with a log of many segments.
type removalFixture struct {
	*fixture
	mem     *vfs.Mem
	faulty  *vfs.Faulty
	archive *Log
	// onRemove is called before the .log file of a segment is removed.
	onRemove atomic.Pointer[func(path string)]
}

func newRemovalFixture(t *testing.T) *removalFixture {
	t.Helper()
	x := &removalFixture{mem: vfs.NewMem()}
	x.faulty = vfs.NewFaulty(x.mem)
	x.faulty.Before = func(op vfs.Op, path string) {
		hook := x.onRemove.Load()
		if hook != nil && op == vfs.OpRemove && strings.HasSuffix(path, segment.LogSuffix) {
			(*hook)(path)
		}
	}
	x.fixture = newFixture(t, x.faulty, nil)
	succeed(t, x.mem.SyncDir("/"))
	x.archive = x.createArchive()
	segmented(x.fixture, x.archive, archiveEnd)
	x.state(x.archive)
	x.settle()
	return x
}

func (x *removalFixture) createArchive() *Log {
	l, err := x.s.Create(testID(1, 0), 0, smallSegments())
	if err != nil {
		x.t.Fatal(err)
	}
	return l
}

// duringRemoval calls remove, and lets it hang at the segment with a base offset while during runs.
func (x *removalFixture) duringRemoval(base int64, remove func() error, during func()) {
	x.t.Helper()
	hangs, resume := make(chan struct{}), make(chan struct{})
	hook := func(path string) {
		if path == segment.New(x.archive.dir(), base).Path+segment.LogSuffix {
			x.onRemove.Store(nil)
			close(hangs)
			<-resume
		}
	}
	x.onRemove.Store(&hook)
	done := make(chan error, 1)
	go func() { done <- remove() }()
	select {
	case <-hangs:
	case err := <-done:
		x.t.Fatalf("segment %d was not removed on its own: %v", base, err)
	}
	defer func() {
		close(resume)
		if err := <-done; err != nil {
			x.t.Error(err)
		}
	}()
	if !x.s.maint.TryLock() {
		x.t.Fatal("Store.maint is held while a segment is removed")
	}
	x.s.maint.Unlock()
	during()
}

// cycleWAL writes more than the WAL can hold to another topic.
func (x *removalFixture) cycleWAL() {
	x.t.Helper()
	other := x.create(testID(2, 0))
	const size = 50_000
	for range 2 * x.opts.WAL.MaxBytes / size {
		x.append(other, makeBatch(1, size, testTime, nil))
		x.settle(other)
		if err := x.s.maintain(); err != nil {
			x.t.Fatal(err)
		}
	}
}

// crashes returns stores that have recovered from a power failure now, with none, all and some of
// the unsynced changes.
func (x *removalFixture) crashes() (stores []*fixture) {
	turn := 0
	for _, choose := range []func(int) int{
		func(int) int { return 0 },
		func(n int) int { return n - 1 },
		func(n int) int { turn++; return turn % n },
	} {
		stores = append(stores, newFixture(x.t, x.mem.CrashWith(choose), nil))
	}
	return stores
}

// mustHold checks that an undamaged log has the batches want, and no files but its segments.
func (f *fixture) mustHold(l *Log, want []byte) {
	f.t.Helper()
	f.s.resumeRemovals()
	if err := f.s.trimPending(); err != nil {
		f.t.Fatal(err)
	}
	files := f.files(l)
	f.mustRead(l, want)
	segs, err := l.segments()
	if err != nil || l.Fault() != nil || l.damage.seen.Load() {
		f.t.Fatalf("the log is damaged: %v, %v", err, l.Fault())
	}
	if files != len(segs) || (len(segs) > 1 && segs[1].Base <= l.Start()) {
		f.t.Fatalf("%d files are left for %d segments from offset %d on", files, len(segs), l.Start())
	}
}

// Every way to lose many segments lets the records of other topics leave the WAL meanwhile.
func TestRemovalDoesNotHoldUpOtherTopics(t *testing.T) {
	for name, remove := range map[string]func(x *removalFixture) error{
		"retention": func(x *removalFixture) error {
			cfg := x.archive.Config()
			cfg.RetentionBytes = 0
			x.archive.SetConfig(cfg)
			return x.s.applyRetention()
		},
		"delete records": func(x *removalFixture) error {
			return errors.Join(x.archive.AdvanceStart(archiveEnd), x.s.trimPending())
		},
		"start of the leader": func(x *removalFixture) error {
			return errors.Join(x.archive.FollowStart(archiveEnd-1), x.s.trimPending())
		},
		"reset": func(x *removalFixture) error {
			return errors.Join(x.archive.Reset(0), x.s.trimPending())
		},
		"drop": func(x *removalFixture) error { return x.s.Drop(x.archive.ID()) },
		"compaction": func(x *removalFixture) error {
			cfg := DefaultLogConfig() // all segments are merged
			cfg.Compact = true
			x.archive.SetConfig(cfg)
			x.archive.SetCleanGoal(archiveEnd, 0)
			return x.s.cleanRound()
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := newRemovalFixture(t)
			x.duringRemoval(2*batchesInSegment, func() error { return remove(x) }, x.cycleWAL)
			if n := x.files(x.archive); n > 2 {
				t.Errorf("%d segments are left", n)
			}
			if n := len(x.s.obsolete.byDir) + len(x.s.obsolete.due) + len(x.s.dropping); n != 0 {
				t.Errorf("%d removals are still recorded", n)
			}
		})
	}
}

// A segment write that comes before the background removal leaves the old segments to it.
func TestSegmentWriteRemovesFewSegments(t *testing.T) {
	for name, lose := range map[string]func(x *removalFixture) error{
		"some expired": func(x *removalFixture) error { return x.archive.AdvanceStart(archiveEnd - 1) },
		"all expired":  func(x *removalFixture) error { return x.archive.AdvanceStart(archiveEnd) },
		"reset down":   func(x *removalFixture) error { return x.archive.Reset(9) },
		"reset up":     func(x *removalFixture) error { return x.archive.Reset(1000) },
		"recreated": func(x *removalFixture) error {
			_, err := x.s.forget(x.archive.ID())
			x.archive = x.createArchive()
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := newRemovalFixture(t)
			succeed(t, lose(x))
			var removed atomic.Int32
			count := func(string) { removed.Add(1) }
			x.onRemove.Store(&count)
			segmented(x.fixture, x.archive, 2*batchesInSegment)
			if n := removed.Load(); n > 2 {
				t.Errorf("the write has removed %d segments", n)
			}
			want, err := readAll(x.archive)
			succeed(t, err)
			x.state(x.archive)
			x.settle()
			for _, after := range x.crashes() {
				after.mustHold(after.s.Get(x.archive.ID()), want)
			}
			x.mustHold(x.archive, want)
		})
	}
}

// The removal hangs at the first old segment. Meanwhile the log begins again above it, with
// segments that have the names of old ones, or lie between them. Then the removal continues with
// the list that it made before.
func TestRemovalSparesNewSegments(t *testing.T) {
	for _, size := range []int{1000, 450} {
		for _, recreate := range []bool{false, true} {
			t.Run(fmt.Sprintf("size=%d,recreate=%v", size, recreate), func(t *testing.T) {
				x := newRemovalFixture(t)
				l := x.archive
				remove := func() error { return errors.Join(l.Reset(0), x.s.trimPending()) }
				if recreate {
					remove = func() error { return x.s.Drop(x.archive.ID()) }
				}
				var want []byte
				x.duringRemoval(0, remove, func() {
					if recreate {
						l = x.createArchive()
					}
					succeed(t, l.Reset(3*batchesInSegment))
					for range 40 {
						batch := leaderBatch(l.End(), 1, 1, size)
						x.replicate(l, 1, batch)
						want = slices.Concat(want, batch)
					}
					x.settle(l)
					x.materialize(l)
					x.state(l)
					x.settle()
					for _, after := range x.crashes() {
						after.mustHold(after.s.Get(l.ID()), want)
					}
				})
				x.mustHold(l, want)
				x.reopen()
				x.mustHold(x.s.Get(l.ID()), want)
			})
		}
	}
}

// The WAL is recycled past the Drop record while the segments are removed, and then the power fails.
func TestStartFinishesALongDrop(t *testing.T) {
	x := newRemovalFixture(t)
	x.duringRemoval(2*batchesInSegment, func() error { return x.s.Drop(x.archive.ID()) }, func() {
		x.cycleWAL()
		for _, after := range x.crashes() {
			_, err := after.fs.Stat(x.archive.dir())
			if l := after.s.Get(x.archive.ID()); l != nil || !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("the partition or its directory is left: %v, %v", l != nil, err)
			}
		}
	})
}

// After a restart, the segments of an unfinished removal go even if nobody uses the log.
func TestRunResumesRemovals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newRemovalFixture(t)
		succeed(t, x.archive.AdvanceStart(archiveEnd))
		x.reopen()
		ctx, cancel := context.WithTimeout(t.Context(), removalRetry+time.Second)
		defer cancel()
		succeed(t, x.s.Run(ctx))
		if n := x.files(x.archive); n != 0 {
			t.Errorf("%d segments are left", n)
		}
	})
}

// A file that cannot be removed keeps no other, and is removed once that is possible.
func TestRemovalIsRetried(t *testing.T) {
	x := newRemovalFixture(t)
	rule := x.faulty.Inject(vfs.Rule{Ops: vfs.OpRemove, Pattern: "*0008.log", Err: syscall.EACCES})
	succeed(t, x.archive.AdvanceStart(archiveEnd))
	if err := x.s.trimPending(); !isDamage(err) || x.files(x.archive) != 1 {
		t.Fatalf("%d segments are left: %v", x.files(x.archive), err)
	}
	rule.Remove()
	if err := x.s.trimPending(); err != nil || x.files(x.archive) != 0 {
		t.Fatalf("%d segments are left: %v", x.files(x.archive), err)
	}
}
