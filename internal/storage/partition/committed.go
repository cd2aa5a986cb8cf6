package partition

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// AppendCommitted is AppendReplicated for batches below the leader's high watermark. It writes them to segments and only
// a State to the WAL, so that a copy of a partition costs the disk one write per byte and delays the commits of clients
// less. Each call syncs a file: use it for some megabytes at a time. The batches are committed here too when it returns,
// and durable when OnDurable reports it.
//
// It returns false if nothing was appended and the batches have to go to the WAL: part of the log is there and not
// committed, the log is or was compacted, or there are transactions, whose markers are indexed on the way from the WAL to a
// segment. Errors are those of AppendReplicated.
func (l *Log) AppendCommitted(leaderEpoch int32, batches []byte, nowMs int64) (appended bool, err error) {
	first, err := l.checkReplicated(leaderEpoch, batches)
	if err != nil {
		return false, err
	}
	for b := range recordbatch.Batches(batches) {
		if b.Transactional() {
			return false, nil
		}
	}
	if !l.emptyView() {
		return false, nil
	}
	s := l.store
	s.maint.Lock()
	defer s.maint.Unlock()
	if !s.noSpace.Load() {
		s.checkSpace() // a fast copy can use up MinFreeBytes between two regular checks
	}
	if s.noSpace.Load() {
		return false, fmt.Errorf("append to %s: %w", l.id, ErrNoSpace)
	}
	if !s.fitsAppend(0) { // for the State
		s.poke()
		return false, fmt.Errorf("append to %s: %w", l.id, ErrWALFull)
	}
	m, active, err := s.continueSegments(l, first.BaseOffset)
	if m == nil || err != nil {
		return false, s.appendFailed(l, err)
	}
	if err = m.open(active); err == nil {
		err = m.writeAll(batches)
	}
	m.close()
	if err == nil {
		err = s.syncDirs(m.dirs)
	}
	if err == nil {
		err = m.publishCommitted(leaderEpoch, batches, nowMs)
	}
	if failure := m.conclude(err); err != nil { // nil if the log has changed
		return false, s.appendFailed(l, failure)
	}
	return true, nil
}

// appendFailed handles a failed segment write in the same way as the maintenance, and returns the error for the caller.
func (s *Store) appendFailed(l *Log, err error) error {
	if err == nil {
		return nil
	}
	if s.failed(err); isDamage(err) {
		l.setDamaged(err)
	}
	if vfs.OutOfSpace(err) {
		err = fmt.Errorf("%w: %w", ErrNoSpace, err)
	}
	return fmt.Errorf("append to %s: %w", l.id, err)
}

// emptyView moves what the log has in the WAL to segments, and reports whether nothing is left there. Everything must be
// committed for that.
func (l *Log) emptyView() bool {
	end := l.end.Load()
	if l.segEnd.Load() == end {
		return true
	}
	s := l.store
	if l.hw.Load() < end || s.low() || s.syncWAL() != nil {
		return false
	}
	l.catchUpDurable() // the sync may return before the log was notified
	s.maint.Lock()
	defer s.maint.Unlock()
	if err := s.materialize(l); err != nil {
		_ = s.appendFailed(l, err) // the batches can go to the WAL
		return false
	}
	return l.segEnd.Load() == end
}

// continueSegments returns a materializer that continues the log's segments at its end, which must be from. It returns
// nil if the log has changed, or is one that must not be written to directly. Store.maint is held.
func (s *Store) continueSegments(l *Log, from int64) (*materializer, activeMark, error) {
	if err := s.trimLog(l); err != nil {
		return nil, activeMark{}, err
	}
	segs, err := l.segments()
	if err != nil {
		return nil, activeMark{}, err
	}
	if _, placed, err := l.settlePlaced(); placed > 0 || err != nil {
		return nil, activeMark{}, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return nil, activeMark{}, err
	}
	if l.damaged != nil {
		return nil, activeMark{}, l.damaged
	}
	if l.dirty || l.cfg.Compact || l.verbatim.Load() > 0 || !l.endsInSegments(from) {
		return nil, activeMark{}, nil
	}
	m := &materializer{l: l, segs: segs[:len(segs):len(segs)], known: len(segs), cfg: *l.cfg, next: from, gen: l.viewGen}
	return m, l.active, nil
}

// endsInSegments reports whether the log ends at offset end and has no batches in the WAL. The caller holds mu.
func (l *Log) endsInSegments(end int64) bool {
	return len(l.view) == 0 && l.end.Load() == end && l.segEnd.Load() == end
}

// writeAll writes and syncs batches.
func (m *materializer) writeAll(batches []byte) error {
	for b, err := range recordbatch.Batches(batches) {
		if err != nil {
			return err
		}
		at := len(m.buf)
		m.buf = append(m.buf, b.Bytes...)
		if err := m.place(at); err != nil {
			return err
		}
	}
	return m.finish()
}

// publishCommitted makes the written batches part of the log, unless it has changed. The State is enqueued first: without
// it, a restart would cut off what followers have acknowledged.
func (m *materializer) publishCommitted(leaderEpoch int32, batches []byte, nowMs int64) error {
	l := m.l
	l.segMu.Lock()
	defer l.segMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	from := l.end.Load()
	if l.viewGen != m.gen || !l.endsInSegments(from) || leaderEpoch < l.leaderEpoch {
		return errAbandoned
	}
	epochs, epoch := l.epochs, l.leaderEpoch
	l.leaderEpoch = leaderEpoch
	for b := range recordbatch.Batches(batches) { // already verified
		l.startEpoch(b.LeaderEpoch, b.BaseOffset)
		if b.HasProducer() {
			l.addProducer(b.Bytes, &b.Header, nowMs)
		}
	}
	st := l.state()
	st.end, st.hw, st.segEnd, st.keepFrom, st.active = m.next, m.next, m.next, m.next, m.mark()
	payload := st.encode(l.id)
	ref, err := l.store.wal.Append(kindState, len(payload), func(dst []byte) { copy(dst, payload) }, l.sub, m.next)
	if err != nil {
		l.epochs, l.leaderEpoch = epochs, epoch
		l.producers.truncate(from)
		return mapWALError(err)
	}
	l.end.Store(m.next)
	l.SetHighWatermark(m.next)
	m.show()
	l.countFrom, l.carriedBytes = m.next, 0
	l.needFrom(ref.Seq)
	return nil
}

// SizeFrom returns the approximate size in bytes of the log from an offset on. It stops counting at enough.
func (l *Log) SizeFrom(from, enough int64) int64 {
	var n int64
	if segEnd := l.segEnd.Load(); from < segEnd {
		segs, err := l.segments()
		if err != nil {
			return 0 // the next read returns the error
		}
		for i := max(segment.Find(segs, from), 0); i < len(segs) && n < enough; i++ {
			size, base, end := segs[i].Size.Load(), segs[i].Base, segs[i].End.Load()
			if base < from && from < end {
				size = int64(float64(size) * float64(end-from) / float64(end-base))
			}
			n += size
		}
		from = segEnd
	}
	for n < enough {
		size, next := l.viewSize(from, l.end.Load(), enough-n)
		if next == from {
			break
		}
		n, from = n+size, next
	}
	return n
}
