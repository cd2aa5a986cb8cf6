package partition

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// stateShare is the inverse of the WAL's share that is reserved for States, which never carry more than that in total.
// Without room for them no slot could be freed. Replicated appends also leave some slots free, so that a slot's worth
// of batches can be moved even if it is then packed less densely.
const (
	stateShare = 16
	moveSlots  = 2
)

// AppendReplicated appends one or more complete batches exactly as sent by the leader of leaderEpoch. It returns the
// offset of the last appended record; OnDurable reports when that is durable. It verifies the checksums of the batches
// but does not decode their records. The batches must begin at End and have no gaps, except for empty batches below the
// verbatim point (K1). Their epochs must not decrease or exceed leaderEpoch.
//
// It returns ErrStaleLeaderEpoch (leaderEpoch is below the log's), ErrOutOfRange (they do not begin at End),
// ErrBadBatch, ErrWALFull, ErrTooLarge, ErrCorrupt (the log is damaged) or ErrDropped if nothing was appended. After
// ErrNoSpace some batches may be; the returned offset shows which. It is not subject to Admit and may use the WAL
// beyond the share for client appends, except for the space reserved for recycling.
func (l *Log) AppendReplicated(leaderEpoch int32, batches []byte, nowMs int64) (lastOffset int64, err error) {
	first, err := l.checkReplicated(leaderEpoch, batches)
	if err != nil {
		return l.End() - 1, err
	}
	if l.store.reachesReserve(len(batches)) {
		return l.End() - 1, fmt.Errorf("append to %s: %w", l.id, ErrNoSpace)
	}
	if !l.store.fitsWAL(len(batches), moveSlots*l.store.opts.WAL.SlotBytes) {
		l.store.poke()
		return l.End() - 1, fmt.Errorf("append to %s: %w", l.id, ErrWALFull)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	end := l.end.Load()
	switch err := l.usable(); {
	case err != nil:
		return end - 1, err
	case l.damaged != nil:
		return end - 1, l.damaged
	case leaderEpoch < l.leaderEpoch:
		return end - 1, fmt.Errorf("append to %s, epoch %d, current epoch %d: %w", l.id, leaderEpoch, l.leaderEpoch, ErrStaleLeaderEpoch)
	case first.BaseOffset != end:
		return end - 1, fmt.Errorf("append to %s at %d, batch has base offset %d: %w", l.id, end, first.BaseOffset, ErrOutOfRange)
	case first.LeaderEpoch < l.lastEpoch():
		return end - 1, fmt.Errorf("append to %s, batch of epoch %d after epoch %d: %w", l.id, first.LeaderEpoch, l.lastEpoch(), ErrBadBatch)
	}
	l.leaderEpoch = leaderEpoch
	following := len(batches)
	for b := range recordbatch.Batches(batches) { // already verified
		following -= len(b.Bytes)
		if err := l.enqueue(b.Bytes, &b.Header, b.LeaderEpoch, following); err != nil {
			return l.end.Load() - 1, err
		}
		if b.HasProducer() {
			l.addProducer(b.Bytes, &b.Header, nowMs)
		}
	}
	return l.end.Load() - 1, nil
}

// checkReplicated verifies batches and returns the header of the first.
func (l *Log) checkReplicated(leaderEpoch int32, batches []byte) (first recordbatch.Header, err error) {
	if len(batches) == 0 {
		return first, fmt.Errorf("append to %s, no batches: %w", l.id, ErrBadBatch)
	}
	var prev recordbatch.Header
	for rest := batches; len(rest) > 0; {
		h, err := recordbatch.VerifyCRC(rest)
		if err != nil {
			return first, fmt.Errorf("append to %s: %w: %w", l.id, ErrBadBatch, err)
		}
		if len(rest) == len(batches) {
			first = h
		} else if h.BaseOffset != prev.LastOffset()+1 || h.LeaderEpoch < prev.LeaderEpoch {
			return first, fmt.Errorf("append to %s, batch %d of epoch %d after offset %d of epoch %d: %w", l.id, h.BaseOffset, h.LeaderEpoch,
				prev.LastOffset(), prev.LeaderEpoch, ErrBadBatch)
		}
		if h.LeaderEpoch < 0 || h.LeaderEpoch > leaderEpoch {
			return first, fmt.Errorf("append to %s, batch of epoch %d from a leader of epoch %d: %w", l.id, h.LeaderEpoch, leaderEpoch,
				ErrBadBatch)
		}
		if h.Gap() && (h.Size() != recordbatch.HeaderSize || h.HasProducer() || h.LastOffset() >= l.verbatim.Load()) {
			return first, fmt.Errorf("append to %s, empty batch from %d to %d: %w", l.id, h.BaseOffset, h.LastOffset(), ErrBadBatch)
		}
		if int64(prefixSize+h.Size()) > l.store.wal.MaxRecord() {
			return first, fmt.Errorf("append to %s, batch of %d bytes: %w", l.id, h.Size(), ErrTooLarge)
		}
		prev, rest = h, rest[h.Size():]
	}
	return first, nil
}

// fitsWAL reports whether n more bytes leave room in the WAL for States and, in addition, spare bytes.
func (s *Store) fitsWAL(n int, spare int64) bool {
	u := s.wal.Usage()
	limit := max(u.MaxBytes-u.MaxBytes/stateShare-spare, u.MaxBytes/100*admitPercent)
	return u.UsedBytes+u.Pending+int64(n) <= limit
}

// Reset empties the log and sets its start, end and high watermark to offset. A follower uses it when its leader no
// longer has the records after its end, or when its data is damaged. The old records never reappear, neither after a
// crash, once the reset is durable, nor before. Files are removed in the background. Reset returns when the record is
// enqueued; later appends follow it. Until it is durable, DurableEnd does not exceed its old value.
func (l *Log) Reset(offset int64) error {
	if offset < 0 {
		return fmt.Errorf("reset %s to %d: %w", l.id, offset, ErrOutOfRange)
	}
	if err := l.reset(offset); err != nil {
		l.catchUpDurable()
		return err
	}
	l.store.needTrim(l)
	return nil
}

func (l *Log) reset(offset int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.gone != nil {
		return l.gone
	}
	l.sub = l.newSub()
	p := prefix{id: l.id, epoch: l.leaderEpoch, offset: offset}
	ref, err := l.store.appendSmall(kindReset, p, residencyBytes(l.residency), l.sub, offset)
	if err != nil {
		return fmt.Errorf("reset %s: %w", l.id, mapWALError(err))
	}
	l.dirtySeq = ref.Seq
	l.beforeRemoval()
	l.makeEmpty(offset)
	l.rewrites.Add(1)
	l.lowerDurable(offset)
	return nil
}

// makeEmpty removes the content of the log, including the list of segments. The next user of that list reads the
// directory. Because no active mark names a segment there, all files are obsolete once the reset is durable, and none is
// created before. The caller holds mu.
func (l *Log) makeEmpty(offset int64) {
	l.dropViewBack(0)
	l.setProducers(nil)
	l.epochs, l.active = nil, activeMark{base: -1}
	l.transactional.Store(false)
	l.fault, l.damaged, l.ready = nil, nil, false
	l.damage.unlisted, l.damage.view = nil, nil
	l.countFrom, l.movedEnd = offset, 0
	l.forgetClean()
	l.start.Store(offset)
	l.end.Store(offset)
	l.segEnd.Store(offset)
	l.hw.Store(offset)
	l.moves.notify()
	l.viewGen++
	l.dirty = true
	if segs := l.segs.Load(); segs == nil || len(*segs) > 0 {
		if segs != nil {
			l.stale = append(l.stale, *segs...)
		}
		l.hadFiles = true
		l.segs.Store(nil)
	}
}

// FollowStart moves a follower's log start to n, the leader's, but at most to the follower's own high watermark. It
// only enqueues the record; segments are removed in the background once it is durable. Call it again when the high
// watermark moves.
func (l *Log) FollowStart(n int64) error {
	moved, err := l.advanceStart(min(n, l.hw.Load(), l.end.Load()))
	if err != nil || !moved {
		return err
	}
	l.store.needTrim(l)
	return nil
}

// SetLeading sets whether this node leads the partition. The default for new and recovered logs is true. Only the leader
// applies retention; followers adopt its log start, and keep their segments out of the page cache.
func (l *Log) SetLeading(leads bool) { l.follower.Store(!leads) }
