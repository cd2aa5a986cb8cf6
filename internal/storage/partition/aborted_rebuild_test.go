package partition

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// Lists are deleted, shortened or changed, while the node runs or is stopped. Their segments are intact, and there is no donor.
func TestWrongListIsRebuilt(t *testing.T) {
	eachSeed(t, 36, func(t *testing.T, seed int64) {
		c := newMendCase(t, seed, false)
		segs, kind, stopped := *c.l.segs.Load(), seed%3, seed%2 == 0
		c.restart()
		c.state(c.l) // before the segments are listed
		if c.restart(); !stopped {
			c.check(t, c.l, new(Loss))
		}
		for _, seg := range slices.Backward(segs) {
			path := seg.Path + segment.AbortedSuffix
			b, err := vfs.ReadFile(c.mem, path)
			if errors.Is(err, os.ErrNotExist) {
				continue
			}
			switch succeed(t, errors.Join(err, c.mem.Remove(path))); kind {
			case 1:
				succeed(t, vfs.WriteFileAtomic(c.mem, path, b[:len(b)-32], 0o644))
			case 2:
				b[c.rng.Intn(len(b))] ^= 8
				succeed(t, vfs.WriteFileAtomic(c.mem, path, b, 0o644))
			}
			if c.rng.Intn(2) == 0 {
				break
			}
		}
		if _, _, err := c.l.Checksum(0, c.l.End()); !errors.Is(err, ErrCorrupt) {
			t.Fatal("a comparison misses it:", err)
		}
		if stopped || kind != 2 {
			if _, err := c.l.Aborted(0, c.l.End()); !errors.Is(err, ErrCorrupt) {
				t.Fatal("a read misses it:", err)
			}
		}
		if err := c.s.writeTails([]*Log{c.l}); err != nil && !isDamage(err) { // which adds to the last list
			t.Fatal(err)
		}
		scanAll(t, c.l)
		succeed(t, errors.Join(c.l.RecheckDamage(t.Context()), c.l.Fault()))
		c.materialize(c.l)
		c.state(c.l)
		c.restart()
		c.check(t, c.l, new(Loss))
	})
}

func TestListSumsWaitForTheirVersion(t *testing.T) {
	c := newMendCase(t, 1, false)
	for _, allowed := range []bool{false, true} {
		c.s.recordsLists.Store(allowed)
		c.state(c.l)
		succeed(t, c.s.syncWAL())
		if recorded := newFixture(t, c.mem.CrashWith(c.rng.Intn), nil).s.Get(c.l.id).recordedLists(); len(recorded) > 0 != allowed {
			t.Errorf("allowed %t, recorded %v", allowed, recorded)
		}
	}
}

// A fetch has read the records, and the log is dropped before it lists their aborted transactions.
func TestDroppedLogHasNoEmptyList(t *testing.T) {
	l := newMendCase(t, 1, false).donor // all in the WAL
	s := l.Snapshot()
	defer s.Release()
	succeed(t, l.store.Drop(l.id))
	if found, err := s.Aborted(0, l.End()); !errors.Is(err, ErrDropped) {
		t.Fatal(found, err)
	}
}
