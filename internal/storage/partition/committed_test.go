package partition

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// committedBatches returns batches of 1 KiB records, as a leader sends them.
func committedBatches(from int64, n int) []byte {
	var all []byte
	for i := range int64(n) {
		all = append(all, leaderBatch(from+i, 1, 1, 1000)...)
	}
	return all
}

func TestAppendCommittedLeavesTheWALFree(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	id := testID(1, 0)
	l := f.create(id)
	before := f.s.Usage().UsedBytes
	want := committedBatches(0, 400)
	for part := range slices.Chunk([]byte(want), len(want)/4) {
		if ok, err := l.AppendCommitted(1, bytes.Clone(part), testTime); !ok || err != nil {
			t.Fatal(ok, err)
		}
	}
	f.settle(l)
	if used := f.s.Usage().UsedBytes - before; used > 64<<10 {
		t.Errorf("%d bytes of the WAL are in use for %d copied ones", used, len(want))
	}
	f.mustRead(l, want)
	f.reopen()
	l = f.s.Get(id)
	f.mustRead(l, want)
	if l.HighWatermark() != 400 || l.LastEpoch() != 1 || l.DurableEnd() != 400 {
		t.Errorf("high watermark %d, epoch %d, durable end %d", l.HighWatermark(), l.LastEpoch(), l.DurableEnd())
	}
	f.replicate(l, 2, leaderBatch(400, 2, 1, 10))
	if ok, err := l.AppendCommitted(2, leaderBatch(401, 2, 1, 10), testTime); ok || err != nil {
		t.Fatal("a tail above the high watermark must stay in the WAL", ok, err)
	}
	f.settle(l)
	if ok, err := l.AppendCommitted(2, leaderBatch(401, 2, 1, 10), testTime); !ok || err != nil {
		t.Fatal("a committed tail is moved", ok, err)
	}
}

func TestAppendCommittedRefuses(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.create(testID(1, 0))
	if ok, err := l.AppendCommitted(1, committedBatches(0, 3), testTime); !ok || err != nil {
		t.Fatal(ok, err)
	}
	damaged := committedBatches(3, 2)
	damaged[len(damaged)-1] ^= 1
	if ok, err := l.AppendCommitted(1, damaged, testTime); ok || !errors.Is(err, recordbatch.ErrCRC) {
		t.Error("damage:", ok, err)
	}
	if ok, err := l.AppendCommitted(1, committedBatches(4, 2), testTime); ok || err != nil { // AppendReplicated reports it
		t.Error("a gap:", ok, err)
	}
	if ok, err := l.AppendCommitted(0, leaderBatch(3, 0, 1, 10), testTime); ok || err != nil {
		t.Error("a stale leader:", ok, err)
	}
	cfg := l.Config()
	cfg.Compact = true
	l.SetConfig(cfg)
	if ok, err := l.AppendCommitted(1, committedBatches(3, 2), testTime); ok || err != nil {
		t.Error("a compacted log:", ok, err)
	}
	f.mustRead(l, committedBatches(0, 3))
}

// The race: a leader of a new epoch resets the log, or appends to it, while the batches of the old one are synced.
func TestAppendCommittedWhileTheLogChanges(t *testing.T) {
	for name, change := range map[string]func(l *Log) error{
		"reset":  func(l *Log) error { return l.Reset(7) },
		"append": func(l *Log) error { _, err := l.AppendReplicated(2, leaderBatch(3, 2, 1, 10), testTime); return err },
		"epoch":  func(l *Log) error { return l.NoteLeaderEpoch(2) },
	} {
		t.Run(name, func(t *testing.T) {
			faulty := vfs.NewFaulty(vfs.NewMem())
			var during atomic.Pointer[func()]
			faulty.Before = func(op vfs.Op, path string) {
				if op == vfs.OpSync && strings.Contains(path, "/topics/") {
					if fn := during.Swap(nil); fn != nil {
						(*fn)()
					}
				}
			}
			f := newFixture(t, faulty, nil)
			id := testID(1, 0)
			l := f.create(id)
			if ok, err := l.AppendCommitted(1, committedBatches(0, 3), testTime); !ok || err != nil {
				t.Fatal(ok, err)
			}
			var changed error
			fn := func() { changed = change(l) }
			during.Store(&fn)
			if ok, err := l.AppendCommitted(1, committedBatches(3, 5), testTime); ok || err != nil || changed != nil {
				t.Fatal(ok, err, changed)
			}
			start, end := l.Start(), l.End()
			f.settle(l)
			f.reopen()
			if l = f.s.Get(id); l.Start() != start || l.End() != end || l.Fault() != nil {
				t.Errorf("log %d to %d after a restart, was %d to %d: %v", l.Start(), l.End(), start, end, l.Fault())
			}
		})
	}
}

func TestSizeFrom(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.create(testID(1, 0))
	batches := committedBatches(0, 100)
	one := int64(len(batches)) / 100
	if ok, err := l.AppendCommitted(1, batches, testTime); !ok || err != nil {
		t.Fatal(ok, err)
	}
	f.replicate(l, 1, committedBatches(100, 20))
	for from, want := range map[int64]int64{0: 120, 50: 70, 99: 21, 100: 20, 110: 10, 120: 0} {
		if got := l.SizeFrom(from, 1<<40); got < (want-1)*one || got > (want+1)*one {
			t.Errorf("%d bytes from offset %d on, expected about %d", got, from, want*one)
		}
	}
}
