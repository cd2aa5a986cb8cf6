package wal

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"time"
)

// This file limits what a log takes from a disk that is short of space.

// Frugal reports whether the disk is within a step of Options.KeepFree. The log then fills only what an appender waits for.
func (w *WAL) Frugal() bool { return w.frugal.Load() }

// NoteFree records the free bytes of the disk. The filler also measures them before each step.
func (w *WAL) NoteFree(free uint64) {
	w.frugal.Store(w.o.KeepFree > 0 && free < w.o.KeepFree+uint64(w.o.ZeroStep))
}

// SetShrinking sets whether free slots are removed, except for one.
func (w *WAL) SetShrinking(on bool) {
	if w.shrinking.Swap(on) != on {
		poke(w.kickFill)
	}
}

// nextJob is pickJob with a current measure of the free space. retry is set if a change of that space may bring more work.
func (w *WAL) nextJob(now time.Time) (kind jobKind, s *slot, retry bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if kind, s = w.pickJob(now); w.o.KeepFree > 0 && (kind != jobNone || w.Frugal()) {
		w.mu.Unlock()
		if free, _, err := w.o.FS.FreeSpace(w.o.Dir); err == nil { // else only a failed write sets a limit
			w.NoteFree(free)
		}
		w.mu.Lock()
		kind, s = w.pickJob(now)
	}
	if kind == jobNone && w.noSpace && !now.Before(w.retryAt) { // the log has left the slot that could not grow
		w.spaceTaken()
	}
	return kind, s, w.noSpace || w.Frugal()
}

// dismissFree passes the smallest free slot to retire, which removes it. mu is held.
func (w *WAL) dismissFree() {
	s := slices.MinFunc(w.free, func(a, b *slot) int { return cmp.Compare(a.filled, b.filled) })
	w.free = slices.DeleteFunc(w.free, func(other *slot) bool { return other == s })
	s.surplus, w.retired = true, append(w.retired, s)
}

// hasFilledSlot reports whether a free slot takes a commit of size bytes, and many more, without growing. mu is held.
func (w *WAL) hasFilledSlot(size int64) bool {
	return slices.ContainsFunc(w.free, func(s *slot) bool { return s.filled >= size+s.size/2 })
}

// saveOldest writes the oldest generation to the header of its own slot. A free slot that is removed may have the only header with that
// number, and recovery would take the recycled slots for lost ones. Like fillStep, it uses its own descriptor.
func (w *WAL) saveOldest() error {
	var block [blockSize]byte
	w.mu.Lock()
	s := w.slots[0]
	s.header(slotLive, w.oldest).encode(block[:])
	w.mu.Unlock()
	if s.headerBad { // it stays as evidence, and recovery reports a fault anyway
		return nil
	}
	f, err := w.o.FS.OpenFile(s.path, os.O_RDWR, 0)
	if err == nil {
		defer func() { _ = f.Close() }()
		if _, err = f.WriteAt(block[:], 0); err == nil {
			err = f.Sync()
		}
	}
	if err != nil {
		return fmt.Errorf("rewrite header of %s: %w", s.path, err)
	}
	return nil
}
