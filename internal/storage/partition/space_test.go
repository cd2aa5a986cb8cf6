package partition

import (
	"errors"
	"io/fs"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// likeANode gives the marks of free space the proportions that they have by default.
func likeANode(o *StoreOptions) {
	o.MinFreeBytes, o.WAL.MaxBytes, o.CarryBytes, o.WAL.ZeroStep = 1<<20, 4<<20, 1024, 16<<10
}

// leave lets another program take all but free bytes of the disk.
func (f *fixture) leave(free int64) {
	mem := f.fs.(*vfs.Mem)
	mem.SetCapacity(mem.Used() + free)
	f.s.checkSpace()
}

// commitOffsets appends a coordinator's batch, and lets the maintenance run.
func (f *fixture) commitOffsets(l *Log) error {
	batch := makeBatch(1, 3800, testTime, nil)
	info, err := recordbatch.Validate(batch, recordbatch.Limits{})
	if err == nil {
		_, err = l.Append(batch, AppendOptions{Info: info, NowMs: testTime, Internal: true})
	}
	f.settle(l)
	if err := f.maintain(false); err != nil && !errors.Is(err, ErrNoSpace) {
		f.t.Fatal(err)
	}
	synctest.Wait()
	return err
}

func TestCoordinatorsLeaveTheReserve(t *testing.T) {
	for _, copies := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, vfs.NewMem(), func(o *StoreOptions) { likeANode(o); o.CopyOnWrite = copies })
			l := f.create(testID(1, 0))
			synctest.Wait()
			f.leave(1000 << 10)
			var err error
			for err == nil {
				err = f.commitOffsets(l)
			}
			left, reserve := f.s.freeBytes(), f.s.opts.reserve()
			if !copies {
				left += f.s.Usage().FilledBytes
			}
			if !errors.Is(err, ErrNoSpace) || left < reserve*3/4 || left > reserve*5/4 {
				t.Fatalf("%d bytes are left of a reserve of %d: %v", left, reserve, err)
			}
			pushed := makeBatch(1, 3800, testTime, nil)
			recordbatch.PatchBaseOffset(pushed, l.End())
			recordbatch.PatchLeaderEpoch(pushed, 0)
			if _, err := l.AppendReplicated(0, pushed, testTime); !errors.Is(err, ErrNoSpace) {
				t.Errorf("as a follower: %v", err)
			}
			f.reopen()
			if err := errors.Join(f.s.Drop(l.id), f.maintain(false)); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if err := f.commitOffsets(f.create(testID(2, 0))); err != nil {
				t.Errorf("after the drop: %v", err)
			}
		})
	}
}

// The tail of an idle log is in the oldest slot. Without space for its segment, it must not keep the WAL from shrinking and recycling.
func TestWALShrinksAndIsReusedOnAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, vfs.NewMem(), likeANode)
		idle, l, tail := f.create(testID(1, 0)), f.create(testID(2, 0)), makeBatch(1, 9000, testTime, nil)
		f.append(idle, tail)
		f.settle(idle)
		commit := func() {
			if err := errors.Join(f.commitOffsets(l), l.AdvanceStart(l.End()-1)); err != nil {
				t.Fatalf("at offset %d: %v", l.End(), err)
			}
		}
		for f.s.Usage().Slots < 7 {
			commit()
		}
		f.leave(0)
		for range 600 {
			commit()
			f.leave(0)
		}
		if u := f.s.Usage(); u.DiskBytes > tightSlots*f.opts.WAL.SlotBytes {
			t.Errorf("%+v", u)
		}
		f.reopen()
		f.mustRead(f.s.Get(idle.id), tail)
	})
}

func TestRemovalOfADroppedLogIsRetried(t *testing.T) {
	disk := vfs.NewFaulty(vfs.NewMem())
	f := newFixture(t, disk, nil)
	id := f.withFiles(1)[0]
	rule := disk.Inject(vfs.Rule{Ops: vfs.OpRemove, Err: syscall.ENOSPC})
	if err := f.s.Drop(id); !vfs.OutOfSpace(err) {
		t.Fatal(err)
	}
	f.s.removeLeftovers()
	rule.Remove()
	f.s.removeLeftovers()
	if _, err := disk.Stat(f.s.partitionDir(id)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the directory: %v", err)
	}
}

// fullKeyedLog returns a log in one segment that is much larger than its survivors, on a disk with that much room above the reserve.
func fullKeyedLog(t *testing.T, room int64) *keyedLog {
	k := newKeyedLog(t, 1)
	cfg := k.l.Config()
	cfg.SegmentBytes, k.opts.MinFreeBytes = 1<<20, 1<<20
	k.opts.WAL.FS = vfs.NewMem() // so that filling it does not change the free space
	k.reopen()
	k.l = k.create(k.l.id)
	k.l.SetConfig(cfg)
	for range 4 {
		k.write(25)
		k.materialize(k.l)
	}
	k.leave(k.s.opts.reserve() + room)
	return k
}

func TestCleanerNeedsRoomOnlyForSurvivors(t *testing.T) {
	k := fullKeyedLog(t, 200)
	k.l.SetCleanGoal(k.ends[98], 0)
	if err := k.s.cleanRound(); !errors.Is(err, errNoRoom) {
		t.Fatal(err)
	}
	if err := k.s.cleanRound(); err != nil {
		t.Errorf("it has counted again: %v", err)
	}
	lacks := k.s.CompactionLacks()
	if size := k.l.SizeFrom(0, allBytes); lacks <= 0 || lacks > size/4 {
		t.Fatalf("it lacks %d bytes for a log of %d", lacks, size)
	}
	k.leave(k.s.freeBytes() + lacks)
	k.clean(k.ends[98], 0)
	k.check()
	removed := int64(len(k.all) - len(survivors(k.all, k.ends[98], 0)))
	if stats := k.s.CompactionStats(); k.s.CompactionLacks() != 0 || stats.RemovedRecords != removed {
		t.Errorf("it lacks %d bytes after %+v; %d records are gone", k.s.CompactionLacks(), stats, removed)
	}
}

func TestFullFollowerCleansItsOwnLog(t *testing.T) {
	k := fullKeyedLog(t, 100<<10)
	k.l.SetLeading(false)
	k.l.SetCleanGoal(k.l.End()+1000, 0)
	if err := errors.Join(k.s.cleanRound(), k.s.cleanRound()); err != nil || k.l.CleanPoints().Clean != k.ends[98] {
		t.Fatalf("cleaned to %+v, the newest batch is at %d: %v", k.l.CleanPoints(), k.ends[98], err)
	}
	k.check()
}

// A segment write has copied the view when the log start passes its placed batch. It may then roll before that batch.
func TestStalePlacedBatchIsNoDamage(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.create(testID(1, 0))
	f.append(l, makeBatch(1, 100, testTime, nil))
	f.settle(l)
	m, misplaced := &materializer{l: l, gen: l.viewGen}, &entry{off: 1}
	if err := m.adopt(misplaced); !errors.Is(err, ErrCorrupt) {
		t.Errorf("in an unchanged log: %v", err)
	}
	if err := errors.Join(l.AdvanceStart(1), m.adopt(misplaced)); !errors.Is(err, errAbandoned) {
		t.Errorf("below the log start: %v", err)
	}
}
