package partition

import (
	"container/heap"
	"errors"
	"fmt"
	"io/fs"
	"slices"
)

const (
	// minCarryBytes is the minimum size of a tail that a State may carry, however many partitions there are.
	minCarryBytes = 512
	// stateAttempts limits how often a State is rebuilt because the log changed while its batches were read.
	stateAttempts = 8
	// leastState is about the size of a State of an empty log.
	leastState = 128
	// cheapShare is the inverse of the part of a slot that States may take if it is recycled early.
	cheapShare = 64
	// cheapLooks is how often the logs are searched for that while one slot is written.
	cheapLooks = 16
)

// cheapToRecycle reports whether the oldest slot can be freed with a few States and no segment write. Reusing it then saves
// filling a new file with zeros. The newest sealed slot is never cheap, because tails stay in the WAL for most of a slot.
func (s *Store) cheapToRecycle() bool {
	slots := s.wal.Slots()
	active := slots[len(slots)-1]
	step := active.FirstSeq*cheapLooks + uint64(active.Bytes*cheapLooks/s.opts.WAL.SlotBytes)
	if len(slots) < 3 || s.costlyAt.Load() == step {
		return false
	}
	last, limit, left := slots[0].LastSeq, s.carryLimit(), s.opts.WAL.SlotBytes/cheapShare
	for _, l := range s.needing(last) {
		tail := l.tailBytes(last)
		if left -= min(tail, limit) + max(l.stateBytes.Load(), leastState); tail > limit || left < 0 {
			s.costlyAt.Store(step)
			return false
		}
	}
	return true
}

// recycleOldest frees the oldest WAL slot if it is sealed. First, every partition that needs records in it is written
// to segments or gets a new State, in as few commits as possible. It reports whether a slot was freed.
func (s *Store) recycleOldest() (bool, error) {
	slots := s.wal.Slots()
	if len(slots) < 2 || !slots[0].Sealed {
		return false, nil
	}
	last := slots[0].LastSeq
	err := s.writeSome(s.tooLargeToCarry(last), func(l *Log) int64 { return s.toRelease(l, last) })
	full := refusedForSpace(err)
	if err != nil && !isDamage(err) && !full {
		return false, fmt.Errorf("recycle WAL up to %d: %w", last, err)
	}
	if (full || s.space.tight.Load()) && !s.worthRecycling(last, !full) {
		return false, err
	}
	for l := s.neediest(last); l != nil; l = s.neediest(last) {
		if err := s.releaseOne(l, last); err != nil {
			if isDamage(err) {
				s.walDamage.setHeld(true)
			}
			return false, fmt.Errorf("recycle WAL up to %d: %w", last, err)
		}
	}
	s.walDamage.setHeld(false)
	if err := s.renewDrops(last); err != nil {
		return false, fmt.Errorf("recycle WAL up to %d: %w", last, err)
	}
	if err := s.syncWAL(); err != nil {
		return false, err
	}
	if err := s.wal.Recycle(last); err != nil {
		return false, fmt.Errorf("recycle WAL up to %d: %w", last, err)
	}
	return true, nil
}

// tooLargeToCarry returns the logs that have more bytes in WAL records up to sequence last than a State may carry.
func (s *Store) tooLargeToCarry(last uint64) []*Log {
	limit := s.carryLimit()
	return slices.DeleteFunc(s.needing(last), func(l *Log) bool { return l.tailBytes(last) <= limit })
}

// needing returns the logs that need WAL records up to sequence last.
func (s *Store) needing(last uint64) (logs []*Log) {
	s.mu.Lock()
	for _, l := range s.byNeed {
		if l.oldest <= last {
			logs = append(logs, l)
		}
	}
	s.mu.Unlock()
	return logs
}

// neediest returns the log that needs the oldest WAL sequence, or nil if that is above last.
func (s *Store) neediest(last uint64) *Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.byNeed) == 0 || s.byNeed[0].oldest > last {
		return nil
	}
	return s.byNeed[0]
}

func (s *Store) releaseOne(l *Log, last uint64) error {
	if err := s.ending(); err != nil {
		return err
	}
	s.maint.Lock()
	defer s.maint.Unlock()
	if s.Get(l.id) != l { // dropped in the meantime
		return nil
	}
	err := s.release(l, last)
	if errors.Is(err, errNoPlaceholders) { // the damage is known now, so it may go to a segment
		err = s.release(l, last)
	}
	if isDamage(err) && !errors.Is(err, errNoPlaceholders) { // a reset or a trim frees the slot
		l.setDamaged(err)
	}
	return err
}

// release makes l independent of WAL records up to sequence last. Batches below the high watermark go to segments. A
// small rest is carried in a State, a larger one is moved. A small rest with damage also goes to a
// segment if it can. Store.maint is held.
func (s *Store) release(l *Log, last uint64) error {
	if limit := s.carryLimit(); l.tailBytes(last) > limit || committedWALDamage(l).To > 0 {
		switch err := s.materializeSome(l, s.toRelease(l, last), noSeal); {
		case refusedForSpace(err): // the batches are moved instead
		case isDamage(err): // one partition must not stop the node
			l.setDamaged(err)
		case err != nil:
			return err
		}
		if l.tailBytes(last) > limit {
			if err := s.moveTail(l, last); err != nil {
				return fmt.Errorf("release %s: %w", l.id, err)
			}
		}
	}
	return s.renewState(l, last)
}

// SaveHighWatermarks makes the high watermarks of logs durable, with one sync for all. Otherwise a restart finds those of
// their last States, which may be much older. It skips logs whose high watermark is saved, stops when it has written
// maxBytes, and returns the bytes written. An I/O error is fatal, as in the maintenance. After other errors the caller
// may try again.
func (s *Store) SaveHighWatermarks(logs []*Log, maxBytes int64) (written int64, _ error) {
	var errs []error
	for _, l := range logs {
		hw := l.hw.Load()
		if hw == l.savedHW.Load() || written >= maxBytes || s.ending() != nil {
			continue
		}
		s.maint.Lock()
		err := s.renewState(l, 0)
		s.maint.Unlock()
		switch {
		case err == nil:
			l.savedHW.Store(hw)
			written += l.stateBytes.Load()
		case errors.As(err, new(*fs.PathError)):
			s.failed(err)
		}
		errs = append(errs, err)
	}
	if written > 0 {
		errs = append(errs, s.syncWAL())
	}
	return written, errors.Join(errs...)
}

// HighWatermarkSaved reports whether the high watermark is the one that was last saved or recovered.
func (l *Log) HighWatermarkSaved() bool { return l.hw.Load() == l.savedHW.Load() }

// RecoveredEnd returns where the log ended when the store was opened, and 0 for a log that was created later.
func (l *Log) RecoveredEnd() int64 { return l.recoveredEnd }

// renewState writes a State that refers to nothing up to sequence last. Store.maint is held.
func (s *Store) renewState(l *Log, last uint64) error {
	for attempt := range stateAttempts {
		done, err := s.writeState(l, last)
		if attempt == 0 && errors.Is(err, errNoPlaceholders) { // the next State carries only what it must
			continue
		}
		if done || err != nil {
			return err
		}
	}
	return fmt.Errorf("write state of %s: the log changed on every attempt", l.id)
}

// carryLimit returns how many bytes a State may carry. It decreases with the number of partitions, so that States stay
// a small part of the WAL.
func (s *Store) carryLimit() int64 {
	s.mu.Lock()
	n := int64(len(s.logs))
	s.mu.Unlock()
	return max(minCarryBytes, min(s.opts.CarryBytes, s.walBudget()/stateShare/max(n, 1)))
}

// tailBytes returns the size of the batches that a State would have to carry now to be independent of WAL records up to
// sequence last. It returns allBytes if one of them is placed, because no State carries those (W12).
func (l *Log) tailBytes(last uint64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.carriedBytes
	for i := range l.view[:l.needed(last)] {
		if l.view[i].placed() {
			return allBytes
		}
		n += l.view[i].size()
	}
	return n
}

// writeState reads the batches that the State has to carry, then builds and enqueues the State under the lock. It
// returns false if the log has changed in between. Store.maint is held.
func (s *Store) writeState(l *Log, last uint64) (bool, error) {
	entries := l.toCarry(last, s.carryLimit(), s.wal.DurableSeq())
	var carried []byte
	for i := 0; i < len(entries); {
		n := i + 1
		for entries[i].carried() && n < len(entries) && entries[n].carried() {
			n++
		}
		var err error
		if carried, err = fetchForWAL(l, carried, entries[i:n]); err != nil {
			return false, fmt.Errorf("carry batch %d of %s: %w", entries[i].base, l.id, err)
		}
		i = n
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return false, err
	}
	if len(l.view) < len(entries) {
		return false, nil
	}
	for i := range entries {
		if l.view[i] != entries[i] {
			return false, nil
		}
	}
	return true, s.enqueueState(l, len(entries), carried)
}

// toCarry copies the entries at the front of the view that a State must carry because they are at or below sequence
// last. If the whole durable tail is small and intact, it returns all of it, so that an idle log does not soon need
// another State.
func (l *Log) toCarry(last uint64, limit int64, durableSeq uint64) []entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	must, bytes := l.needed(last), l.carriedBytes
	for i := range l.view[:must] {
		bytes += l.view[i].size()
	}
	n := must
	for ; n < len(l.view) && l.view[n].seq <= durableSeq && len(l.damage.view) == 0; n++ {
		if bytes += l.view[n].size(); bytes > limit || l.view[n].placed() {
			n = must
			break
		}
	}
	return append([]entry(nil), l.view[:n]...)
}

// state returns the log's current state, without carried batches. The caller holds mu.
func (l *Log) state() state {
	end := l.end.Load()
	return state{residency: l.residency, leaderEpoch: l.leaderEpoch, start: l.start.Load(), end: end, hw: l.hw.Load(), segEnd: l.segEnd.Load(),
		active: l.active, keepFrom: end, epochs: l.epochs, producers: l.producers.encode(), sections: l.sections()}
}

// enqueueState builds and enqueues a State that carries the first n view entries, and points these entries to it. The
// caller holds l.mu, so no other record of the log gets between the content and its place in the WAL.
func (s *Store) enqueueState(l *Log, n int, carried []byte) error {
	st := l.state()
	st.carried = carried
	if n < len(l.view) {
		st.keepFrom = l.view[n].base
	}
	payload := st.encode(l.id)
	ref, err := s.wal.AppendDeferred(kindState, len(payload), func(dst []byte) { copy(dst, payload) })
	if err != nil {
		return fmt.Errorf("write state of %s: %w", l.id, mapWALError(err))
	}
	for i := range l.view[:n] {
		e := &l.view[i]
		before := e.size()
		if e.base >= l.countFrom {
			l.addUncommitted(-before)
		}
		e.seq, e.off, e.len, e.delta = ref.Seq, ref.Off, ref.Len, e.delta|inState
		l.viewBytes -= before
		s.viewBytes.Add(-before)
	}
	l.carriedBytes = int64(len(carried))
	l.stateBytes.Store(int64(len(payload)))
	l.unsavedAges = false
	l.noteState(ref.Seq, n > 0)
	l.needFrom(l.oldestRef(n, ref.Seq))
	return nil
}

// needFrom records that the log needs no WAL sequence below oldest. The caller holds mu.
func (l *Log) needFrom(oldest uint64) {
	s := l.store
	s.mu.Lock()
	defer s.mu.Unlock()
	l.oldest = oldest
	if l.heapIndex >= 0 {
		heap.Fix(&s.byNeed, l.heapIndex)
	}
}
