package partition

import (
	"errors"
	"io/fs"
	"testing"
)

// failAfterRemoval takes the snapshot in which the removal of a file has reached the disk, and no other unsynced change has.
func (c *crashFS) failAfterRemoval(name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	disk := c.mem.CrashWith(func(int) int { return 0 })
	if err := disk.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	c.taken = append(c.taken, snapshot{disk: disk, durable: c.durable.Load(), begun: c.begun.Load()})
	return nil
}

// replayRemovals compacts a log and lets the power fail at each file that the cleaner removes. Random runs rarely hit that
// moment with that outcome, and no seed does so every time, because the WAL's goroutines draw power failures too.
func replayRemovals() (crashes int, err error) {
	r, err := newRun(0)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, r.s.Close()) }()
	r.inside = true // nothing interferes
	id := r.ids[compacted]
	if err := r.create(id); err != nil {
		return 0, err
	}
	l := r.s.Get(id)
	for range 20 {
		if err := errors.Join(r.append(id, r.now()[id], l), r.commitAll(id)); err != nil {
			return 0, err
		}
	}
	r.s.maint.Lock()
	err = errors.Join(r.s.materialize(l), r.s.saveState(l))
	r.s.maint.Unlock()
	if err != nil {
		return 0, err
	}
	l.SetCleanGoal(l.End(), 0)
	r.fs.atRemovals.Store(true)
	if err := r.s.cleanRound(); err != nil {
		return 0, err
	}
	return r.snapshots()
}

func TestPowerFailsAtEachRemovalOfTheCleaner(t *testing.T) {
	if crashes, err := replayRemovals(); err != nil || crashes == 0 {
		t.Fatalf("%d power failures: %v", crashes, err)
	}
}
