package partition

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// fragileLog has 20 batches of one record, a second apart, in four segments. Only the first batch of each is indexed.
type fragileLog struct {
	*fixture
	disk    *vfs.Faulty
	l       *Log
	cfg     LogConfig
	size    int64 // of a batch
	stopped atomic.Bool
}

func newFragileLog(t *testing.T) *fragileLog {
	x := &fragileLog{disk: vfs.NewFaulty(vfs.NewMem()), cfg: DefaultLogConfig(), size: int64(len(makeBatch(1, 100, testTime, nil)))}
	x.fixture = newFixture(t, x.disk, func(o *StoreOptions) {
		o.WAL.OnFatal = func(error) { x.stopped.Store(true) }
		o.Now = func() time.Time { return time.UnixMilli(testTime + 20_000) }
	})
	x.cfg.SegmentBytes = 5 * x.size
	x.l = x.create(testID(1, 0))
	x.l.SetConfig(x.cfg)
	x.write(x.l, 20)
	x.materialize(x.l)
	x.state(x.l)
	return x
}

func (x *fragileLog) write(l *Log, n int) {
	x.t.Helper()
	for range n {
		x.append(l, makeBatch(1, 100, testTime+l.End()*1000, nil))
	}
	x.settle(l)
}

func (x *fragileLog) must(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

func (x *fragileLog) restart() {
	x.reopen()
	x.l = x.s.Get(x.l.id)
	x.l.SetConfig(x.cfg)
}

func (x *fragileLog) path(offset int64) string { return segment.New(x.l.dir(), offset/5*5).Path }

// flip flips a bit of the batch at an offset.
func (x *fragileLog) flip(offset, bit int64) {
	name, at := x.path(offset)+segment.LogSuffix, offset%5*x.size+bit/8
	b, err := vfs.ReadFile(x.fs, name)
	x.must(err)
	damage(x.t, x.fs, name, at, []byte{b[at] ^ 1<<(bit%8)})
}

// lacks scans the log, and checks that exactly the offsets in [from, to) are listed and cannot be read.
func (x *fragileLog) lacks(from, to int64) {
	x.t.Helper()
	_, err := x.l.FindDamage(x.t.Context(), x.l.Start(), x.l.End())
	x.must(err)
	ranges := x.l.Damage()
	for at := x.l.Start(); at < x.l.End(); at++ {
		b, err := x.l.Read(nil, at, x.l.End(), 1<<20, true)
		e, _ := x.l.Extent(at, x.l.End(), 1<<20, true)
		lost, listed := from <= at && at < to, slices.ContainsFunc(ranges, func(d Damage) bool { return d.From <= at && at < d.To })
		if listed != lost || errors.Is(err, ErrCorrupt) != lost || len(b) == 0 != lost || at < from && e.End > from {
			x.t.Fatalf("offset %d: read %d bytes, measured to %d, %v; damage %v, want %d to %d", at, len(b), e.End, err, ranges, from, to)
		}
	}
	if err := x.l.Fault(); err != nil != (from < to) || x.stopped.Load() {
		x.t.Fatalf("fault %v, stopped %t", err, x.stopped.Load())
	}
}

func TestFlippedBitCostsOneBatch(t *testing.T) {
	x := newFragileLog(t)
	for _, offset := range []int64{5, 7, 9, 19} {
		for bit := range int64(recordbatch.HeaderSize+1) * 8 {
			if x.flip(offset, bit); bit%31 == 0 {
				x.restart()
			}
			if _, _, err := x.l.Checksum(0, 20); !errors.Is(err, ErrCorrupt) {
				t.Fatalf("a comparison misses bit %d of batch %d: %v", bit, offset, err)
			}
			if b, _, _, err := x.l.ReadForPush(nil, offset, 1); len(b) > 0 {
				t.Fatalf("batch %d is pushed with bit %d flipped: %v", offset, bit, err)
			}
			x.lacks(offset, offset+1)
			_, err := x.l.Aborted(0, 20)
			x.must(err)
			x.flip(offset, bit)
			x.must(errors.Join(x.l.RecheckDamage(t.Context()), x.l.Fault()))
		}
	}
	x.lacks(0, 0)
}

// The batch still contains the offset at which the previous read has ended, and its CRC holds.
func TestLoweredBaseOffsetIsNotServed(t *testing.T) {
	x := newFragileLog(t)
	x.write(x.l, 1)
	x.append(x.l, makeBatch(3, 10, testTime, nil))
	x.settle(x.l)
	x.materialize(x.l)
	x.flip(21, 7*8)
	_, err := x.l.Read(nil, 20, 24, 1, true)
	x.must(err)
	if _, err := x.l.Read(nil, 21, 24, 1, true); !errors.Is(err, ErrCorrupt) {
		t.Fatal(err)
	}
	x.lacks(21, 24)
}

func TestDamagedActiveSegmentStaysWritable(t *testing.T) {
	for _, offset := range []int64{20, 21} {
		x := newFragileLog(t)
		x.write(x.l, 2)
		x.materialize(x.l)
		x.state(x.l)
		damage(t, x.fs, x.path(20)+segment.LogSuffix, (offset-20)*x.size, make([]byte, (22-offset)*x.size))
		x.restart()
		x.write(x.l, 2)
		if err := x.s.writeTails([]*Log{x.l}); !isDamage(err) {
			t.Fatal(err)
		}
		x.must(x.l.RecheckDamage(t.Context()))
		x.write(x.l, 5)
		x.materialize(x.l)
		x.lacks(offset, 22)
	}
}

func TestMissingSegmentEndsWithTrim(t *testing.T) {
	for i := range int64(8) {
		base, restart := i/2*5, i%2 == 1
		t.Run(fmt.Sprint(base, restart), func(t *testing.T) {
			x := newFragileLog(t)
			if x.must(segment.Remove(x.fs, x.path(base))); restart {
				x.restart()
			}
			if _, _, err := x.l.Checksum(0, 20); !errors.Is(err, ErrCorrupt) {
				t.Fatal("a comparison misses it:", err)
			}
			x.lacks(base, base+5)
			x.must(x.l.AdvanceStart(base + 5))
			x.write(x.l, 7)
			x.materialize(x.l)
			x.lacks(0, 0)
			x.restart()
			x.lacks(0, 0)
		})
	}
}

func TestTrimWithinDamagedSegmentResumesCompaction(t *testing.T) {
	x := newFragileLog(t)
	x.flip(6, 16*8) // the magic byte
	x.cfg.Compact = true
	x.restart()
	x.l.SetCleanGoal(19, 0)
	if err := x.s.cleanRound(); !isDamage(err) {
		t.Fatal(err)
	}
	x.write(x.l, 1)
	x.must(x.s.cleanRound())
	x.lacks(6, 7)
	x.must(errors.Join(x.l.AdvanceStart(7), x.l.RecheckDamage(t.Context()), x.s.cleanRound(), x.l.Fault()))
	if p := x.l.CleanPoints(); p.Clean != 19 {
		t.Fatal(p)
	}
}

func TestMissingCleanedSegmentIsNoGap(t *testing.T) {
	k := newKeyedLog(t, 4)
	k.write(60)
	k.clean(k.ends[50], 0)
	lost := (*k.l.segs.Load())[0]
	if err := segment.Remove(k.fs, lost.Path); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		k.reopen()
		l := k.s.Get(k.l.id)
		_, err := l.Read(nil, 0, l.End(), 1000, true)
		if d := l.Damage(); !errors.Is(err, ErrCorrupt) || len(d) != 1 || d[0].From != 0 || d[0].To != lost.End.Load() {
			t.Fatal(d, err)
		}
		k.state(l)
	}
}

func TestDamagedSegmentExpiresWithTheNext(t *testing.T) {
	x := newFragileLog(t)
	x.must(segment.Remove(x.fs, x.path(0)))
	for _, step := range []struct{ retentionMs, start int64 }{{12_000, 0}, {10_000, 10}} {
		x.cfg.RetentionMs = step.retentionMs
		x.restart()
		x.must(x.s.applyRetention())
		x.wantStart(x.l, step.start)
	}
	x.lacks(0, 0)
}

// The marker of an aborted transaction is lost with its segment. Its records must not pass for committed.
func TestMissingSegmentHidesNoAbort(t *testing.T) {
	for _, restart := range []bool{false, true} {
		x := newFragileLog(t)
		x.append(x.l, makeBatch(1, 100, testTime, nil))
		open := makeBatch(1, 100, testTime, func(b *recordbatch.Builder) { b.SetProducer(7, 0, 0); b.SetTransactional() })
		recordbatch.PatchBaseOffset(open, 21)
		recordbatch.PatchLeaderEpoch(open, 0)
		x.replicate(x.l, 0, open)
		x.write(x.l, 10)
		x.materialize(x.l)
		x.state(x.l)
		if x.must(segment.Remove(x.fs, x.path(25))); restart {
			x.restart()
		}
		s := x.l.Snapshot()
		if _, err := s.Aborted(20, 22); !errors.Is(err, ErrCorrupt) || x.l.Fault() == nil {
			t.Fatal(restart, err)
		}
		_, err := s.Aborted(0, 21) // no transaction needs the list
		x.must(err)
		s.Release()
	}
}

func TestUnreadableFilesEndWithTheirCause(t *testing.T) {
	for name, c := range map[string]struct {
		rule     vfs.Rule
		from, to int64
	}{
		"forbidden segment":        {vfs.Rule{Ops: vfs.OpOpen, Pattern: "*05.log", Err: syscall.EACCES}, 5, 10},
		"forbidden index":          {vfs.Rule{Ops: vfs.OpOpen, Pattern: "*05.index", Err: syscall.EACCES}, 5, 10},
		"unreadable segment":       {vfs.Rule{Ops: vfs.OpRead, Pattern: "*05.log", Err: syscall.EIO}, 5, 10},
		"unreadable inode":         {vfs.Rule{Ops: vfs.OpOpen | vfs.OpStat, Pattern: "*05.log", Err: syscall.EIO}, 5, 10},
		"forbidden active segment": {vfs.Rule{Ops: vfs.OpOpen, Pattern: "*15.log", Err: syscall.EACCES}, 15, 20},
		"forbidden directory":      {vfs.Rule{Ops: vfs.OpReadDir, Pattern: "0", Err: syscall.EACCES}, 0, 20},
	} {
		t.Run(name, func(t *testing.T) {
			x := newFragileLog(t)
			fault := x.disk.Inject(c.rule)
			x.restart()
			x.write(x.l, 1)
			x.s.failed(x.s.writeTails([]*Log{x.l}))
			other := x.create(testID(2, 1))
			for range 40 { // twice the WAL
				x.append(other, makeBatch(1, 100<<10, testTime, nil))
				x.settle(other)
				x.s.failed(x.maintain(true))
			}
			x.must(x.l.RecheckDamage(t.Context()))
			x.lacks(c.from, c.to)
			fault.Remove()
			x.must(errors.Join(x.l.RecheckDamage(t.Context()), x.l.Fault()))
			x.write(x.l, 1)
			x.lacks(0, 0)
		})
	}
}

func TestRemovedDirectoryOfBusyLog(t *testing.T) {
	withBusyStore(t, tinyThresholds, func(t *testing.T, b *busyStore) {
		b.add(b.l, 2, 1000)
		b.settle(b.l)
		b.materialize(b.l)
		if err := b.fs.RemoveAll(b.l.dir()); err != nil {
			t.Fatal(err)
		}
		if err := b.s.publishBusy(); !isDamage(err) || b.l.Fault() == nil {
			t.Fatal(err, b.l.Fault())
		}
	})
}

// everyStep runs each kind of maintenance as Run does, and reads. A harmless error of another log comes first in the cleaner's round.
func (x *fragileLog) everyStep(rule vfs.Rule, harmless bool) (hit bool) {
	first, untimed := x.create(testID(2, 1)), x.create(testID(3, 1))
	x.write(first, 3)
	x.materialize(first)
	x.state(first)
	x.cfg.Compact = true
	x.restart()
	first, untimed = x.s.Get(first.id), x.s.Get(untimed.id)
	x.append(untimed, makeBatch(1, 10, -1, nil))
	x.settle(untimed)
	untimed.untimedFrom = 0 // retention writes it to a segment
	x.write(x.l, 6)
	if harmless {
		x.disk.Inject(vfs.Rule{Ops: vfs.OpReadDir, Pattern: filepath.Base(first.dir()), Err: syscall.EMFILE, Times: 1})
	}
	fault := x.disk.Inject(rule)
	defer fault.Remove()
	first.SetCleanGoal(2, 0)
	x.l.SetCleanGoal(25, 0)
	for _, step := range []func() error{
		x.s.cleanRound, x.s.applyRetention, x.s.recycle,
		func() error { _, _, err := x.l.Checksum(0, 26); return err },
		func() error { _, err := x.l.Aborted(0, 26); return err },
		func() error { _, err := x.l.FindDamage(x.t.Context(), 0, 26); return err },
	} {
		if !x.stopped.Load() {
			x.s.judge(step(), new(time.Time))
		}
	}
	return fault.Hits() > 0
}

func TestShortageMarksNothing(t *testing.T) {
	for _, errno := range []error{syscall.EMFILE, syscall.ENOMEM} {
		n := 0
		for hit := true; hit; n++ {
			x := newFragileLog(t)
			hit = x.everyStep(vfs.Rule{Ops: vfs.OpOpen | vfs.OpReadDir, Skip: n, Err: errno}, false)
			for _, l := range x.s.All() {
				if _, _, err := l.Checksum(0, l.End()); err != nil || l.Fault() != nil || x.stopped.Load() {
					t.Fatalf("%v from open %d on: read %v, fault %v, stopped %t", errno, n, err, l.Fault(), x.stopped.Load())
				}
			}
		}
		if n < 40 {
			t.Fatalf("only %d opens", n)
		}
	}
}

func TestEveryFailedSyncIsFatal(t *testing.T) {
	n := 0
	for hit := true; hit; n++ {
		x := newFragileLog(t)
		if hit = x.everyStep(vfs.Rule{Ops: vfs.OpSync | vfs.OpSyncDir, Skip: n, Times: 1, Err: syscall.EIO}, true); hit {
			_ = x.s.Close() // the WAL reports on its own goroutine
		}
		if x.stopped.Load() != hit {
			t.Errorf("sync %d failed: %t, stopped: %t", n, hit, x.stopped.Load())
		}
	}
	if n < 15 {
		t.Fatalf("only %d syncs", n)
	}
}

func TestJoinedErrorsCountByTheWorst(t *testing.T) {
	for _, harmless := range []error{ErrCorrupt, ErrDropped, ErrWALFull, errAbandoned, syscall.ENOSPC, syscall.EMFILE} {
		if err := fmt.Errorf("clean: %w", errors.Join(harmless, errors.Join(syscall.EIO, harmless))); severity(err) != severityFatal || severity(harmless) == severityFatal {
			t.Errorf("%v has severity %d", err, severity(err))
		}
	}
}
