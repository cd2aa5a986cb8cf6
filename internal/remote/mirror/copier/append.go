package copier

import (
	"encoding/binary"
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

const (
	// Positions that all message formats have in common.
	positionLength = 8
	lengthEnd      = 12
	positionMagic  = 16

	// maxOffset limits the offsets that are accepted, and thus the batches that a gap needs. A million records a second take half a year
	// to get there.
	maxOffset = 1 << 44
	// maxDamaged is how many damaged responses in a row halt the copier.
	maxDamaged = 3
)

// batch returns the verified batch at the start of b. Its Bytes are nil if there is no whole batch, or if the copier has halted. A fault
// counts only at the beginning of a response, so that everything before it is copied first.
func (c *Copier) batch(b []byte, first bool) (recordbatch.Batch, error) {
	var none recordbatch.Batch
	if len(b) <= positionMagic {
		return none, nil
	}
	size := lengthEnd + int64(int32(binary.BigEndian.Uint32(b[positionLength:])))
	old := b[positionMagic] == 0 || b[positionMagic] == 1
	var fault error
	if !old && size <= int64(min(len(b), c.cfg.MaxBatchBytes)) {
		h, err := verify(b)
		if err == nil {
			c.damaged, c.minBytes = 0, 0
			return recordbatch.Batch{Header: h, Bytes: b[:size]}, nil
		}
		fault = err
	}
	at := c.request().Offset
	switch {
	case !first:
	case old:
		c.stop(metadata.HaltOldFormat, at, "the source has message format %d at offset %d, and only format 2 can be copied", b[positionMagic], at)
	case size > int64(c.cfg.MaxBatchBytes):
		c.stop(metadata.HaltTooLarge, at, "the batch at offset %d has %d bytes, and this cluster stores at most %d", at, size, c.cfg.MaxBatchBytes)
	case fault != nil:
		return none, c.noteDamage(at, fault)
	default:
		c.minBytes = int(size)
	}
	return none, nil
}

func (c *Copier) noteDamage(at int64, fault error) error {
	if c.damaged++; c.damaged >= maxDamaged {
		c.stop(metadata.HaltCorrupt, at, "the source's batch at offset %d is damaged: %v", at, fault)
	}
	return fmt.Errorf("%w at offset %d: %w", ErrDamaged, at, fault)
}

// checkOrder checks that the batches of a response for an offset ascend from there. No checksum covers their base offsets, and a wrong one
// would pass for a gap.
func checkOrder(batches []byte, offset int64) error {
	next := int64(0)
	for b, err := range recordbatch.Batches(batches) {
		if err != nil { // a partial batch, or one that Copier.batch rejects
			break
		}
		if b.BaseOffset < next || b.LastOffset() < offset {
			return fmt.Errorf("offsets %d to %d are out of order", b.BaseOffset, b.LastOffset())
		}
		next = b.LastOffset() + 1
	}
	return nil
}

// verify checks the checksum and the framing of the batch at the start of b (X2). It decompresses nothing.
func verify(b []byte) (recordbatch.Header, error) {
	h, err := recordbatch.VerifyCRC(b)
	switch {
	case err != nil:
	case h.BaseOffset < 0 || h.LastOffsetDelta < 0 || h.BaseOffset > maxOffset:
		err = fmt.Errorf("impossible offsets %d to %d", h.BaseOffset, h.LastOffset())
	case h.Count < 0 || int64(h.Count) > int64(h.LastOffsetDelta)+1:
		err = recordbatch.ErrCount
	case h.Codec() > recordbatch.Zstd:
		err = recordbatch.ErrCodec
	}
	return h, err
}

// copy appends what a response has above the local end. Consecutive batches go to the log together, straight from the response.
func (c *Copier) copy(res *Response, nowMs int64) error {
	if len(res.Batches) == 0 { // proves no gap (X4)
		return nil
	}
	next := c.log.End() // after the run
	c.fetching(next, res.SentMs)
	from, at := 0, 0 // the run is res.Batches[from:at]
	for {
		b, err := c.batch(res.Batches[at:], at == 0)
		if err != nil {
			return err
		}
		if b.Bytes == nil {
			return c.appendCopied(res.Batches[from:at])
		}
		if b.BaseOffset != next || b.Count <= b.LastOffsetDelta || !recordbatch.Copyable(b) {
			if err := c.appendCopied(res.Batches[from:at]); err != nil {
				return err
			}
			verbatim, err := c.prepare(&b, res, nowMs)
			if err != nil || c.halt != nil || !verbatim && c.log.End() <= b.LastOffset() {
				return err
			}
			if from = at; !verbatim {
				from += len(b.Bytes)
			}
		}
		at, next = at+len(b.Bytes), max(next, b.LastOffset()+1)
	}
}

// prepare handles a batch that does not simply continue the log. It returns true if the batch is now to be appended as it is.
func (c *Copier) prepare(b *recordbatch.Batch, res *Response, nowMs int64) (verbatim bool, err error) {
	end := c.log.End()
	switch {
	case b.LastOffset() < end:
		return false, nil
	case b.BaseOffset > end && b.BaseOffset >= res.HighWatermark:
		// No checksum covers the base offset, and a gap cannot be undone. If the source has merely grown while it answered, the next
		// response will say so.
		return false, nil
	}
	missing := b.BaseOffset > end || b.Count <= b.LastOffsetDelta
	if missing && !c.mayMiss(end, nowMs) {
		return false, nil
	}
	switch {
	case !recordbatch.Copyable(*b):
		return false, c.fill(b.LastOffset()+1, b.LastOffset()+1 >= res.HighWatermark, b.MaxTimestamp)
	case b.BaseOffset < end:
		return false, c.appendPart(b)
	}
	return true, c.fill(b.BaseOffset, false, 0)
}

// appendCopied appends batches of the source, and counts those that the log has taken.
func (c *Copier) appendCopied(batches []byte) error {
	if len(batches) == 0 {
		return nil
	}
	from := c.log.End()
	err := c.log.Append(batches)
	taken := recordbatch.Select(batches, from, c.log.End(), len(batches))
	c.status.Bytes += int64(len(taken.Bytes))
	c.status.Records += taken.Records
	return err
}

// fill appends gaps up to an offset. If that is where the source's log ends, the last offset becomes a marker, so that readers get there (X4).
func (c *Copier) fill(to int64, endsLog bool, timestampMs int64) error {
	if !endsLog {
		return appendGaps(c.log, to)
	}
	if err := appendGaps(c.log, to-1); err != nil {
		return err
	}
	return appendAborts(c.log, []Transaction{{ProducerID: ReservedProducerID}}, timestampMs)
}

func appendGaps(log Log, to int64) error {
	if to <= log.End() {
		return nil
	}
	return log.AppendGap(to)
}

// appendAborts appends an ABORT marker for each transaction.
func appendAborts(log Log, open []Transaction, timestampMs int64) error {
	for _, t := range open {
		if err := log.AppendAbort(t.ProducerID, t.ProducerEpoch, timestampMs); err != nil {
			return err
		}
	}
	return nil
}

// appendPart appends the records that a batch has from the local end on. That happens if an earlier leader has filled offsets that the source
// turns out to have, or if the source divides the same records differently. Such records get new batches, without sequences.
func (c *Copier) appendPart(b *recordbatch.Batch) error {
	if _, err := c.compareWithLog(b); err != nil || c.halt != nil {
		return err
	}
	part := recordbatch.NewBuilder()
	next := c.log.End() // after part
	for r, err := range recordbatch.Records(b.Bytes, 0) {
		if err == nil && r.Offset > b.LastOffset() {
			err = recordbatch.ErrRecords
		}
		if err != nil {
			c.stop(metadata.HaltCorrupt, next, "the source's batch at offset %d is damaged: %v", next, err)
			return nil
		}
		if r.Offset < next {
			continue
		}
		if r.Offset > next {
			if err := c.appendBuilt(part, b, next); err != nil {
				return err
			}
		}
		part.Append(r.Timestamp, r.Key, r.Value, r.Headers()...)
		next = r.Offset + 1
	}
	if err := c.appendBuilt(part, b, next); err != nil {
		return err
	}
	return c.fill(b.LastOffset()+1, next <= b.LastOffset(), b.MaxTimestamp)
}

// appendBuilt appends consecutive records of b that end below next, and resets part.
func (c *Copier) appendBuilt(part *recordbatch.Builder, b *recordbatch.Batch, next int64) error {
	if part.Len() == 0 {
		return nil
	}
	defer part.Reset()
	base := next - int64(part.Len())
	part.SetBaseOffset(base)
	part.SetProducer(b.ProducerID, b.ProducerEpoch, recordbatch.NoSequence)
	if b.Transactional() {
		part.SetTransactional()
	}
	if b.Control() {
		part.SetControl()
	}
	built, err := part.Build(b.Codec())
	if err != nil {
		return err
	}
	if b.LogAppendTime() {
		recordbatch.SetLogAppendTime(built, b.MaxTimestamp)
	}
	if err := appendGaps(c.log, base); err != nil {
		return err
	}
	return c.appendCopied(built)
}
