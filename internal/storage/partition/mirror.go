package partition

import (
	"fmt"
	"math"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

// This file appends what a mirror copies from another cluster, at the source's offsets. The X rules are in internal/remote/mirror/README.md.

// MaxGap limits by how many offsets one append of a mirror advances a log. Each 2^31 missing offsets take an empty batch, and a segment.
const MaxGap = 1 << 44

// Abort describes an ABORT marker that a mirror writes itself.
type Abort struct {
	Offset        int64
	ProducerID    int64 // of an open transaction, or recordbatch.FillerProducerID
	ProducerEpoch int16
	TimestampMs   int64
}

// OpenTransaction is a transaction without a marker in the log.
type OpenTransaction struct {
	ProducerID    int64
	ProducerEpoch int16
	FirstOffset   int64
}

// SetReadOnly sets whether the log belongs to a mirror (X3). While it does, Append and AdvanceStart return ErrReadOnly and retention does not
// apply (X5); otherwise AppendMirrored is refused. The setting is not stored.
func (l *Log) SetReadOnly(readOnly bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.readOnly.Store(readOnly)
}

// KeepUntil suspends retention by time until a Unix time in milliseconds. The setting is not stored.
func (l *Log) KeepUntil(ms int64) { l.keepUntilMs.Store(ms) }

// MaxBatchBytes returns the size of the largest batch that fits into the WAL.
func (s *Store) MaxBatchBytes() int { return int(s.wal.MaxRecord() - prefixSize) }

// AppendMirrored appends whole batches of another cluster at their own offsets, as the leader of epoch. It sets their leader epoch in place
// and keeps every other byte (X2). Offsets that are missing before or between them become gaps, as do batches that are not
// recordbatch.Copyable (X4). Only checksums and framing are verified; neither the topic's settings nor producers' sequences apply.
//
// Nothing was appended if it returns ErrBadBatch, ErrTooLarge, ErrOutOfRange (a batch begins below End), ErrStaleLeaderEpoch (the log is in
// another epoch, or writable), ErrHeld, ErrCorrupt or ErrDropped. After ErrWALFull and ErrNoSpace, End shows what was.
func (l *Log) AppendMirrored(epoch int32, batches []byte, nowMs int64) error {
	span, err := l.checkMirrored(batches)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.beginMirrored(epoch, span, len(batches)); err != nil {
		return err
	}
	following := len(batches)
	for b := range recordbatch.Batches(batches) { // already verified
		following -= len(b.Bytes)
		if !recordbatch.Copyable(b) {
			continue
		}
		if err := l.enqueueGap(epoch, b.BaseOffset); err != nil {
			return err
		}
		recordbatch.PatchLeaderEpoch(b.Bytes, epoch)
		b.LeaderEpoch = epoch
		if err := l.enqueue(b.Bytes, &b.Header, epoch, following); err != nil {
			return err
		}
		if b.HasProducer() {
			l.addProducer(b.Bytes, &b.Header, nowMs)
		}
	}
	return l.enqueueGap(epoch, span.end)
}

// AppendGap moves the end of a mirror's log to offset to. Its errors are those of AppendMirrored.
func (l *Log) AppendGap(epoch int32, to int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.beginMirrored(epoch, mirroredSpan{base: to, end: to}, recordbatch.HeaderSize); err != nil {
		return err
	}
	return l.enqueueGap(epoch, to)
}

// Batch returns the marker as a batch for AppendMirrored.
func (a Abort) Batch() ([]byte, error) {
	if a.ProducerID < 0 {
		return nil, fmt.Errorf("build marker of producer %d: %w", a.ProducerID, ErrBadBatch)
	}
	m := recordbatch.Marker{CoordinatorEpoch: recordbatch.MirrorCoordinatorEpoch, Started: -1}
	b, err := recordbatch.BuildMarker(a.ProducerID, a.ProducerEpoch, m, a.TimestampMs)
	if err == nil {
		recordbatch.PatchBaseOffset(b, a.Offset)
	}
	return b, err
}

// mirroredSpan describes the offsets of one append.
type mirroredSpan struct {
	base, end int64
	gapsTo    int64 // where the last gap after base ends; 0 if there is none
}

// checkMirrored verifies batches without the lock.
func (l *Log) checkMirrored(batches []byte) (span mirroredSpan, err error) {
	if len(batches) == 0 {
		return span, fmt.Errorf("append to %s, no batches: %w", l.id, ErrBadBatch)
	}
	for rest := batches; len(rest) > 0; {
		h, err := recordbatch.VerifyCRC(rest)
		if err != nil {
			return span, fmt.Errorf("append to %s: %w: %w", l.id, ErrBadBatch, err)
		}
		if len(rest) == len(batches) {
			span.base, span.end = h.BaseOffset, h.BaseOffset
		}
		copyable := recordbatch.Copyable(recordbatch.Batch{Header: h, Bytes: rest[:h.Size()]})
		switch {
		case h.BaseOffset < span.end:
			return span, fmt.Errorf("append to %s, batch %d after offset %d: %w", l.id, h.BaseOffset, span.end-1, ErrBadBatch)
		case h.Count < 0 || h.Count-1 > h.LastOffsetDelta || h.LastOffset() == math.MaxInt64:
			return span, fmt.Errorf("append to %s, %d records from %d to %d: %w", l.id, h.Count, h.BaseOffset, h.LastOffset(), ErrBadBatch)
		case !copyable:
			span.gapsTo = h.LastOffset() + 1
		case h.MaxTimestamp == segment.NoMaxTs: // the view would take the batch for a gap
			return span, fmt.Errorf("append to %s, batch %d with timestamp %d: %w", l.id, h.BaseOffset, h.MaxTimestamp, ErrBadBatch)
		case h.Size() > l.store.MaxBatchBytes():
			return span, fmt.Errorf("append to %s, batch of %d bytes: %w", l.id, h.Size(), ErrTooLarge)
		case h.BaseOffset > span.end:
			span.gapsTo = h.BaseOffset
		}
		span.end, rest = h.LastOffset()+1, rest[h.Size():]
	}
	return span, nil
}

// beginMirrored returns nil if size bytes with the given offsets may be appended. It raises the verbatim point above their gaps, so that
// the WAL has it before them (K1). The caller holds mu.
func (l *Log) beginMirrored(epoch int32, span mirroredSpan, size int) error {
	end := l.end.Load()
	switch err := l.usable(); {
	case err != nil:
		return err
	case l.damaged != nil:
		return l.damaged
	case epoch != l.leaderEpoch || !l.readOnly.Load():
		return fmt.Errorf("copy to %s in epoch %d, current epoch %d: %w", l.id, epoch, l.leaderEpoch, ErrStaleLeaderEpoch)
	case l.held:
		return fmt.Errorf("append to %s: %w", l.id, ErrHeld)
	case span.base < end:
		return fmt.Errorf("append to %s at %d, batch has base offset %d: %w", l.id, end, span.base, ErrOutOfRange)
	case span.end-end > MaxGap:
		return fmt.Errorf("append to %s, offsets from %d to %d: %w", l.id, end, span.end, ErrTooLarge)
	case !l.store.fitsAppend(size):
		l.store.poke()
		return fmt.Errorf("append to %s: %w", l.id, ErrWALFull)
	case span.base > end:
		span.gapsTo = max(span.gapsTo, span.base)
	}
	return l.recordVerbatim(span.gapsTo)
}

// enqueueGap appends empty batches up to offset to. The caller holds mu.
func (l *Log) enqueueGap(epoch int32, to int64) error {
	for from := l.end.Load(); from < to; from = l.end.Load() {
		gap := recordbatch.AppendGap(nil, from, from+min(to-from, math.MaxInt32)-1, epoch)
		h, err := recordbatch.ParseHeader(gap)
		if err == nil {
			err = l.enqueue(gap, &h, epoch, 0)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// OpenTransactions returns the transactions that are open at the end of the log, oldest first.
func (l *Log) OpenTransactions() []OpenTransaction {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.producers == nil {
		return nil
	}
	var out []OpenTransaction
	for _, o := range l.producers.open {
		out = append(out, OpenTransaction{ProducerID: o.producer, ProducerEpoch: l.producers.m[o.producer].epoch, FirstOffset: o.first})
	}
	return out
}

// BatchBefore returns the last batch before offset, which is the log end or the base offset of a batch. The batch need not be committed.
// It returns nil if there are only gaps between the log start and offset, and ErrCorrupt for damage.
func (l *Log) BatchBefore(offset int64) (batch []byte, err error) {
	for range readAttempts { // the cleaner and the log start may remove what was found
		segs, start := l.segs.Load(), l.Start()
		var base int64
		if base, err = l.newestBatch(offset); err == nil && base >= 0 && offset > start {
			batch, err = l.Read(nil, max(base, start), offset, 1, true)
		}
		if err == nil && len(batch) > 0 || segs == l.segs.Load() && start == l.Start() {
			break
		}
	}
	if err != nil || len(batch) == 0 {
		return nil, err
	}
	return batch, nil
}

// ForgetProducers removes all producers without an open transaction if the log ends at end, and does nothing otherwise (X15). Aborted
// transactions are kept. The record is in the WAL when it returns, even if no producer was known: a replay may know more.
//
// It also lowers the verbatim point to end, because gaps above it will not come any more. They would keep the log from placing, from being
// compared, and its followers from joining the ISR under load (K6).
func (l *Log) ForgetProducers(end int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.end.Load() != end {
		return nil
	}
	return l.recordProducers(emptyProducerTable, end)
}

// emptyProducerTable is what ProducerTable returns for a log without producers.
var emptyProducerTable = []byte{0}
