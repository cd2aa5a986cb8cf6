package partition

import (
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// readyBytes is the size in bytes from which the part of a log in the WAL is worth writing to a segment.
const readyBytes = 256 << 10

// mapWALError maps errors of the WAL to those of this package.
func mapWALError(err error) error {
	switch {
	case errors.Is(err, wal.ErrFull):
		return fmt.Errorf("%w: %w", ErrWALFull, err)
	case errors.Is(err, wal.ErrNoSpace):
		return fmt.Errorf("%w: %w", ErrNoSpace, err)
	case errors.Is(err, wal.ErrTooLarge):
		return fmt.Errorf("%w: %w", ErrTooLarge, err)
	case errors.Is(err, wal.ErrCorrupt):
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	case errors.Is(err, wal.ErrClosed):
		return fmt.Errorf("%w: %w", ErrDropped, err)
	}
	return err
}

// Append appends one batch, which it patches in place, and returns its offsets. OnDurable reports when the batch is
// durable. batch must be exactly the bytes that o.Info was computed from.
func (l *Log) Append(batch []byte, o AppendOptions) (AppendResult, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	res := AppendResult{BaseOffset: -1, LastOffset: -1, LogStart: l.start.Load(), AppendTimeMs: recordbatch.NoTimestamp}
	if err := l.usable(); err != nil {
		return res, err
	}
	if l.damaged != nil {
		return res, l.damaged
	}
	h := o.Info.Header
	if h.Size() != len(batch) {
		return res, fmt.Errorf("append to %s, batch of %d bytes in a buffer of %d: %w", l.id, h.Size(), len(batch), recordbatch.ErrNoBatch)
	}
	if n := int64(len(batch)); n > l.cfg.SegmentBytes || prefixSize+n > l.store.wal.MaxRecord() {
		return res, fmt.Errorf("append to %s, batch of %d bytes: %w", l.id, len(batch), ErrTooLarge)
	}
	if o.Replicated {
		o.LeaderEpoch = h.LeaderEpoch
	}
	if o.LeaderEpoch < l.leaderEpoch {
		return res, fmt.Errorf("append to %s, epoch %d, current epoch %d: %w", l.id, o.LeaderEpoch, l.leaderEpoch, ErrStaleLeaderEpoch)
	}
	if l.readOnly.Load() && !o.Replicated {
		return res, fmt.Errorf("append to %s: %w", l.id, ErrReadOnly)
	}
	if l.held && !o.Replicated && !o.Internal {
		return res, fmt.Errorf("append to %s: %w", l.id, ErrHeld)
	}
	base := l.end.Load()
	if o.Replicated {
		if h.BaseOffset != base {
			return res, fmt.Errorf("append to %s at %d, batch has base offset %d: %w", l.id, base, h.BaseOffset, ErrOutOfRange)
		}
	} else if h.HasProducer() {
		if done, err := l.checkProducer(batch, &h, &o, &res); done || err != nil {
			return res, err
		}
	}
	if !l.store.fitsAppend(len(batch)) { // other appends may have been admitted concurrently
		l.store.poke()
		return res, fmt.Errorf("append to %s: %w", l.id, ErrWALFull)
	}
	if o.Internal && l.store.reachesReserve(len(batch)) {
		return res, fmt.Errorf("append to %s: %w", l.id, ErrNoSpace)
	}
	if !o.Replicated {
		res.AppendTimeMs = l.stamp(batch, &h, &o)
		recordbatch.PatchBaseOffset(batch, base)
		recordbatch.PatchLeaderEpoch(batch, o.LeaderEpoch)
		h.BaseOffset, h.LeaderEpoch = base, o.LeaderEpoch
	}
	if err := l.enqueue(batch, &h, o.LeaderEpoch, 0); err != nil {
		return res, err
	}
	if h.HasProducer() {
		l.addProducer(batch, &h, o.NowMs)
		if o.Transaction > 0 && h.Transactional() && !h.Control() {
			l.producers.m[h.ProducerID].txn.verifiedIn = l.cfg.ResumedMs
		}
	}
	res.BaseOffset, res.LastOffset = base, h.LastOffset()
	return res, nil
}

// checkProducer checks the producer of a batch that is not replicated. done is set if the log already contains the batch; res then describes it.
// The caller holds mu.
func (l *Log) checkProducer(batch []byte, h *recordbatch.Header, o *AppendOptions, res *AppendResult) (done bool, err error) {
	if l.txnPausedIn == o.LeaderEpoch+1 && l.txnPausedIn > 0 && h.Transactional() && !o.spanning {
		return false, fmt.Errorf("append to %s before it has the markers of stored transactions: %w", l.id, ErrPaused)
	}
	if h.Control() {
		m, err := recordbatch.ParseMarker(batch)
		if err != nil {
			return false, fmt.Errorf("append marker to %s: %w", l.id, err)
		}
		offset, repeated := l.producers.repeatsMarker(h.ProducerID, &m)
		if repeated {
			res.BaseOffset, res.LastOffset, res.Duplicate = offset, offset, true
		}
		if repeated || m.Started >= 0 {
			return repeated, nil
		}
	} else if l.paused[h.ProducerID] > 0 {
		return false, fmt.Errorf("append batch of producer %d to %s: %w", h.ProducerID, l.id, ErrPaused)
	}
	dup, err := l.producers.check(h)
	if err == nil && dup == nil && !h.Control() {
		if err = l.producers.checkRestored(h, o.Transaction, l.cfg.ResumedMs); err == nil {
			err = l.producers.checkTransaction(h, o.Transaction)
		}
	}
	if err != nil {
		return false, fmt.Errorf("append to %s: %w", l.id, err)
	}
	if dup != nil {
		res.BaseOffset, res.LastOffset, res.AppendTimeMs, res.Duplicate = dup.baseOffset(), dup.lastOffset, dup.timestampMs, true
	}
	return dup != nil, nil
}

// Hold makes Append reject client batches with ErrHeld, or accept them again. Changes of the leader epoch do not reset it.
func (l *Log) Hold(held bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = held
}

// stamp applies the topic's timestamp type to the batch and returns the append time, or -1 without log append time. The
// caller holds mu.
func (l *Log) stamp(batch []byte, h *recordbatch.Header, o *AppendOptions) int64 {
	if l.cfg.LogAppendTime {
		h.MaxTimestamp = o.NowMs
		recordbatch.SetTimestamps(batch, true, o.NowMs)
		return o.NowMs
	}
	if o.Info.Walked {
		h.MaxTimestamp = o.Info.MaxRecordTimestamp
	}
	recordbatch.SetTimestamps(batch, false, h.MaxTimestamp)
	return recordbatch.NoTimestamp
}

// enqueue adds a batch with final offsets to the WAL and the view. following is the size of the batches that the caller
// will append next. The caller holds mu.
func (l *Log) enqueue(batch []byte, h *recordbatch.Header, epoch int32, following int) error {
	next := h.LastOffset() + 1
	e, placed, err := l.placeBatch(batch, h, epoch, following)
	if err == nil && !placed {
		e, err = l.logBatch(batch, h, epoch)
	}
	if err != nil {
		return fmt.Errorf("append to %s: %w", l.id, err)
	}
	l.pushView(e)
	if h.MaxTimestamp < 0 {
		l.untimedMs = l.store.opts.Now().UnixMilli()
		if len(l.view) == 1 {
			l.untimedFrom = l.untimedMs
		}
	}
	l.end.Store(next)
	l.startEpoch(epoch, h.BaseOffset)
	if l.viewBytes >= readyBytes && !l.ready {
		l.ready = true
		l.store.addReady(l)
	}
	return nil
}

// logBatch writes an Append record. The caller holds mu.
func (l *Log) logBatch(batch []byte, h *recordbatch.Header, epoch int32) (entry, error) {
	l.fillPrefix = prefix{id: l.id, epoch: epoch, offset: h.BaseOffset}
	l.fillBatch = batch
	ref, err := l.store.wal.Append(kindAppend, prefixSize+len(batch), l.fill, l.sub, h.LastOffset()+1)
	l.fillBatch = nil
	return viewEntry(h, epoch, ref), mapWALError(err)
}

// sizedEntry returns the entry of a batch that is not stored yet.
func sizedEntry(h *recordbatch.Header, epoch int32) entry {
	return viewEntry(h, epoch, wal.Ref{Len: uint32(prefixSize + h.Size())})
}

func viewEntry(h *recordbatch.Header, epoch int32, ref wal.Ref) entry {
	e := entry{base: h.BaseOffset, maxTs: h.MaxTimestamp, seq: ref.Seq, off: ref.Off, len: ref.Len, delta: uint32(h.LastOffsetDelta),
		epoch: epoch}
	if h.Gap() {
		e.maxTs = segment.NoMaxTs
	}
	return e
}

// addProducer records a batch in the log's producer table. The caller holds mu.
func (l *Log) addProducer(batch []byte, h *recordbatch.Header, nowMs int64) {
	if l.producers == nil {
		l.setProducers(newProducerTable())
	}
	var marker *recordbatch.Marker
	if h.Control() {
		m, err := recordbatch.ParseMarker(batch)
		if err != nil { // only the cluster writes control batches, and these are its markers
			return
		}
		marker = &m
	}
	l.admitProducer(h.ProducerID, nowMs)
	l.producers.add(h, marker, l.hw.Load(), nowMs)
	if h.Transactional() {
		l.noteTransactional()
	}
}
