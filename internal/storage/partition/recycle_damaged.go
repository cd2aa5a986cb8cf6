package partition

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// This file recycles the WAL slots that have damage. A running store knows which batches a commit
// contained, however badly it is damaged. The next start might not.

// damagedRetry is the pause after a failed attempt to recycle a damaged slot.
const damagedRetry = time.Second

// walDamageState is the store's state of damage in its WAL.
type walDamageState struct {
	placeholders atomic.Bool // see AllowPlaceholders
	held         atomic.Bool // a damaged log could not release the oldest slot
	refused      atomic.Bool // an append has been refused since then
	retryAt      time.Time   // owned by Run
}

// WALDamaged reports whether the WAL has a damaged slot that is not recycled yet, or a slot that a
// damaged log keeps from being recycled.
func (s *Store) WALDamaged() bool {
	return s.walDamage.held.Load() || s.wal.Usage().DamagedSlots > 0
}

// WALBlocked reports whether such a slot has filled the WAL, so that client appends fail.
func (s *Store) WALBlocked() bool {
	u := s.wal.Usage()
	return s.walDamage.held.Load() && (s.walDamage.refused.Load() || !admits(&u, 0))
}

// setHeld records whether a damaged log holds the oldest slot.
func (d *walDamageState) setHeld(held bool) {
	if d.held.Swap(held) != held {
		d.refused.Store(false)
	}
}

// fitsAppend is fitsWAL for new batches. While a damaged log holds the oldest slot, they leave the room that its repair needs.
func (s *Store) fitsAppend(n int) bool {
	if !s.walDamage.held.Load() {
		return s.fitsWAL(n, 0)
	}
	fits := s.fitsWAL(n, moveSlots*s.opts.WAL.SlotBytes)
	if !fits {
		s.walDamage.refused.Store(true)
	}
	return fits
}

// recycleDamagedIfDue is the step of the maintenance that calls recycleDamaged.
func (s *Store) recycleDamagedIfDue() error {
	if !s.WALDamaged() || time.Now().Before(s.walDamage.retryAt) {
		return nil
	}
	err := s.recycleDamaged()
	if s.WALDamaged() {
		s.walDamage.retryAt = time.Now().Add(damagedRetry)
	}
	return err
}

// recycleDamaged recycles all slots up to the last damaged one, which may be the active slot.
func (s *Store) recycleDamaged() error {
	for range s.wal.Slots() {
		if !s.WALDamaged() {
			break
		}
		if len(s.wal.Slots()) == 1 {
			if err := s.wal.CloseSlot(s.context()); err != nil {
				return mapWALError(err)
			}
		}
		if err := s.syncWAL(); err != nil { // the Roll of the oldest slot may be in flight
			return err
		}
		if freed, err := s.recycleOldest(); !freed {
			return err
		}
	}
	if !s.WALDamaged() {
		s.logger.Info("write-ahead log is no longer damaged")
	}
	return nil
}

// CheckWAL reads the whole WAL, and recycles the slots that have damage. So the next start finds none,
// unless there is an error. It is called before Close, when Run has returned. ctx limits the reading.
func (s *Store) CheckWAL(ctx context.Context) error {
	unchecked := s.wal.Verify(ctx)
	if !s.WALDamaged() {
		return unchecked
	}
	err := s.recycleDamaged()
	LoadDamageHints(s).Save() // placeholders may have gone to segments
	if err == nil && s.WALDamaged() {
		err = fmt.Errorf("recycle the damaged WAL slot: %w", ErrNoSpace)
	}
	s.stopIfFailed(err)
	return errors.Join(unchecked, err)
}
