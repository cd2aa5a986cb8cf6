package partition

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// withFiles creates n partitions, each with its own topic and a segment.
func (f *fixture) withFiles(n int) (ids []ID) {
	f.t.Helper()
	for i := range n {
		l := f.create(testID(byte(i), 0))
		f.append(l, makeBatch(1, 100, testTime, nil))
		f.settle(l)
		f.materialize(l)
		ids = append(ids, l.ID())
	}
	return ids
}

// The directory of each topic is removed, with one sync of the WAL and one of the parent directory for all.
func TestDropSharesSyncs(t *testing.T) {
	faulty := vfs.NewFaulty(vfs.NewMem())
	var dirSyncs atomic.Int32
	faulty.Before = func(op vfs.Op, path string) {
		if op == vfs.OpSyncDir {
			dirSyncs.Add(1)
		}
	}
	f := newFixture(t, faulty, nil)
	ids := f.withFiles(20)
	before := f.s.wal.LastSeq()
	dirSyncs.Store(0)
	if err := f.s.Drop(ids...); err != nil {
		t.Fatal(err)
	}
	if n := f.s.wal.LastSeq() - before; n > 2 || dirSyncs.Load() != 1 {
		t.Errorf("%d commits and %d syncs of directories for 20 topics", n, dirSyncs.Load())
	}
	if left, err := faulty.ReadDir("/data/topics"); err != nil || len(left) != 0 {
		t.Errorf("directories left: %v %v", left, err)
	}
}

// The space of a large segment is freed in steps, but not under a reader.
func TestDropFreesSpaceInSteps(t *testing.T) {
	for reading, want := range map[bool]int{false: smallSegment / reclaimBytes, true: 0} {
		faulty := vfs.NewFaulty(vfs.NewMem())
		var steps atomic.Int32
		faulty.Before = func(op vfs.Op, path string) {
			if op == vfs.OpTruncate && strings.HasSuffix(path, segment.LogSuffix) {
				steps.Add(1)
			}
		}
		f := newFixture(t, faulty, nil)
		l := f.s.Get(f.withFiles(1)[0])
		h, err := f.s.files.Open((*l.segs.Load())[0])
		if err == nil {
			err = h.Log.Truncate(smallSegment + 1)
		}
		if err != nil {
			t.Fatal(err)
		}
		if reading {
			defer f.s.files.Release(h)
		} else {
			f.s.files.Release(h)
		}
		steps.Store(0)
		if err := f.s.Drop(l.ID()); err != nil {
			t.Fatal(err)
		}
		if left, err := faulty.ReadDir("/data/topics"); err != nil || len(left) != 0 || int(steps.Load()) != want {
			t.Errorf("reading %v: %d steps, directories left: %v %v", reading, steps.Load(), left, err)
		}
	}
}

// After a crash between two steps, the partition stays dropped and the next start removes what is left of it.
func TestCrashWhileSpaceIsFreed(t *testing.T) {
	mem := vfs.NewMem()
	faulty := vfs.NewFaulty(mem)
	var steps atomic.Int32
	var crashed []*vfs.Mem
	faulty.Before = func(op vfs.Op, path string) {
		if op == vfs.OpTruncate && strings.HasSuffix(path, segment.LogSuffix) && steps.Add(-1) == 0 {
			crashed = append(crashed, mem.CrashWith(func(int) int { return 0 }), mem.CrashWith(func(n int) int { return n - 1 }))
		}
	}
	f := newFixture(t, faulty, nil)
	l := f.s.Get(f.withFiles(1)[0])
	h, err := f.s.files.Open((*l.segs.Load())[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(h.Log.Truncate(smallSegment+1), h.Log.Sync(), mem.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	f.s.files.Release(h)
	steps.Store(3)
	if err := f.s.Drop(l.ID()); err != nil || len(crashed) == 0 {
		t.Fatalf("%d crashes: %v", len(crashed), err)
	}
	for i, disk := range crashed {
		after := newFixture(t, disk, nil)
		if left, err := disk.ReadDir("/data/topics"); after.s.Get(l.ID()) != nil || err != nil || len(left) != 0 {
			t.Errorf("crash %d: log %v, directories left: %v %v", i, after.s.Get(l.ID()), left, err)
		}
	}
}

// The maintenance makes room in the WAL while the removal of a directory blocks.
func TestDropDoesNotHoldUpTheMaintenance(t *testing.T) {
	faulty := vfs.NewFaulty(vfs.NewMem())
	removing, release := make(chan struct{}, 1), make(chan struct{})
	faulty.Before = func(op vfs.Op, path string) {
		if op == vfs.OpSyncDir && strings.HasSuffix(filepath.ToSlash(path), "/topics") {
			select {
			case removing <- struct{}{}:
				<-release
			default:
			}
		}
	}
	removing <- struct{}{} // not yet
	f := newFixture(t, faulty, nil)
	ids := f.withFiles(1)
	l := f.create(testID(9, 0))
	<-removing
	dropped := make(chan error, 1)
	go func() { dropped <- f.s.Drop(ids...) }()
	for len(removing) == 0 {
		time.Sleep(time.Millisecond)
	}
	f.append(l, makeBatch(1, 100, testTime, nil))
	f.settle(l)
	f.state(l) // needs the lock of the maintenance
	close(release)
	if err := <-dropped; err != nil {
		t.Fatal(err)
	}
}

// A partition is recreated before its old directory is removed, and has written a segment by then.
func TestDropSparesThePartitionThatCameBack(t *testing.T) {
	mem := vfs.NewMem()
	f := newFixture(t, mem, nil)
	id := f.withFiles(1)[0]
	old, err := f.s.forget(id)
	if err != nil || !f.s.closeSegments(old) {
		t.Fatal(err)
	}
	l := f.create(id)
	f.append(l, makeBatch(1, 200, testTime+1, nil))
	f.settle(l)
	f.materialize(l)
	if err := f.s.removeDirs([]ID{id}); err != nil {
		t.Fatal(err)
	}
	f.state(l)
	f.reopen()
	if got, err := readAll(f.s.Get(id)); err != nil || len(got) < 200 {
		t.Fatal(len(got), err)
	}
	if err := f.s.Drop(id); err != nil {
		t.Fatal(err)
	}
	if _, err := mem.Stat(filepath.Join("/data/topics", id.Topic.String())); !errors.Is(err, fs.ErrNotExist) {
		t.Fatal("directory left: ", err)
	}
}

// Segments are removed as soon as the log start is durable. A sync for each log would take long while producers append.
func TestRemovalOfSegmentsSharesSyncs(t *testing.T) {
	faulty := vfs.NewFaulty(vfs.NewMem())
	var hold atomic.Pointer[chan struct{}]
	faulty.Before = func(op vfs.Op, path string) {
		if c := hold.Load(); c != nil && op == vfs.OpSync && strings.Contains(filepath.ToSlash(path), "/wal/") {
			<-*c
		}
	}
	f := newFixture(t, faulty, nil)
	ids := f.withFiles(5)
	for _, id := range ids {
		l := f.s.Get(id)
		if _, err := l.advanceStart(1); err != nil {
			t.Fatal(err)
		}
		f.s.needTrim(l)
	}
	f.settle()
	c := make(chan struct{})
	hold.Store(&c)
	f.append(f.create(testID(99, 0)), makeBatch(1, 10, testTime, nil))
	cleaned := make(chan error, 1)
	go func() { cleaned <- f.s.trimPending() }()
	select {
	case err := <-cleaned:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(30 * time.Second):
		t.Error("the removal waits for a sync that it does not need")
	}
	hold.Store(nil)
	close(c)
	for _, id := range ids {
		if n := f.files(f.s.Get(id)); n != 0 {
			t.Errorf("%s has %d segments", id, n)
		}
	}
}

// A fetch may still hold the log of a replica that has moved away. Its missing files are no damage.
func TestReadAfterDropIsNoDamage(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.s.Get(f.withFiles(1)[0])
	if err := f.s.Drop(l.ID()); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Read(nil, 0, l.End(), 1<<20, true); !errors.Is(err, ErrDropped) {
		t.Errorf("got %v, want ErrDropped", err)
	}
}
