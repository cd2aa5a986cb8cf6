package copier

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// This file checks that the source still has the log that was copied (X7).

// span is the offsets [base, end) of a batch.
type span struct{ base, end int64 }

// read returns the first local batch that ends at or after from. Its Bytes are nil if there is none.
func read(log Log, from int64) (recordbatch.Batch, error) {
	if from = max(from, log.Start()); from >= log.End() {
		return recordbatch.Batch{}, nil
	}
	bytes, err := log.Read(from)
	if err != nil {
		return recordbatch.Batch{}, fmt.Errorf("read the copy at offset %d: %w", from, err)
	}
	for b, err := range recordbatch.Batches(bytes) {
		return b, err
	}
	return recordbatch.Batch{}, nil
}

// firstOffset returns where the first batch of a log begins, or the end if there is none.
func firstOffset(log Log) (int64, error) {
	b, err := read(log, 0)
	if b.Bytes == nil {
		return log.End(), err
	}
	return b.BaseOffset, nil
}

// own reports whether a mirror has written the batch: this one, or one that it copies.
func own(b *recordbatch.Batch) bool {
	if !b.Control() {
		return false
	}
	m, err := recordbatch.ParseMarker(b.Bytes)
	return err == nil && m.CoordinatorEpoch == ownCoordinator
}

// lastCopied returns the last batch that is neither a gap nor a mirror's own marker; zero if there is none.
func lastCopied(log Log) (span, error) {
	for below := log.End(); ; {
		b, err := lastBelow(log, below)
		if err != nil || b.Bytes == nil {
			return span{}, err
		}
		if !own(&b) {
			return span{b.BaseOffset, b.LastOffset() + 1}, nil
		}
		below = b.BaseOffset
	}
}

// lastBelow returns the last batch that begins below an offset. That takes one read, or a binary search if a gap is in the way.
func lastBelow(log Log, below int64) (last recordbatch.Batch, err error) {
	low, high := log.Start(), below // a later batch than last can only end in [low, high)
	for from := high - 1; low < high; from = low + (high-low)/2 {
		b, err := read(log, from)
		if err != nil {
			return recordbatch.Batch{}, err
		}
		if b.Bytes != nil && b.BaseOffset < below {
			last, low = b, b.LastOffset()+1
		} else {
			high = from
		}
	}
	return last, nil
}

// compare handles the response for the last copied batch. It enters copying if nothing differs.
func (c *Copier) compare(res *Response) error {
	if len(res.Batches) == 0 && res.HighWatermark < c.last.end {
		// The high watermark of a new leader may just lag. Only OFFSET_OUT_OF_RANGE shows that its log is shorter.
		c.enter(probing)
		return nil
	}
	b, err := c.batch(res.Batches, true)
	if err != nil || b.Bytes == nil {
		return err
	}
	common, err := c.compareWithLog(&b)
	if err != nil || c.halt != nil {
		return err
	}
	c.status.Unverified = common == 0
	c.enter(copying)
	return nil
}

// compareWithLog compares the records that both a batch of the source and the local log have, and returns their number. It halts if one differs.
// What a cleaner may change does not count: which records remain, the attributes of a batch, and the base of its timestamps.
func (c *Copier) compareWithLog(theirs *recordbatch.Batch) (common int, err error) {
	if !copyable(theirs) {
		return 0, nil
	}
	for from := theirs.BaseOffset; from <= theirs.LastOffset(); {
		ours, err := read(c.log, from)
		if err != nil || ours.Bytes == nil || ours.BaseOffset > theirs.LastOffset() {
			return common, err
		}
		from = ours.LastOffset() + 1
		if own(&ours) {
			continue
		}
		n, differsAt := compareBatches(&ours, theirs)
		if differsAt != None {
			c.stop(Differs, differsAt, "the source has another record at offset %d", differsAt)
			return common, nil
		}
		common += n
	}
	return common, nil
}

// compareBatches returns the number of equal records in two batches, and the first offset at which they have different ones, or None. Records
// that cannot be decoded are not compared.
func compareBatches(ours, theirs *recordbatch.Batch) (common int, differsAt int64) {
	if ours.BaseOffset == theirs.BaseOffset && string(ours.Bytes[positionMagic:]) == string(theirs.Bytes[positionMagic:]) {
		return int(ours.Count), None // the usual case needs no decompression
	}
	type entry struct {
		offset int64
		sum    [sha256.Size]byte
	}
	var local []entry
	h := sha256.New()
	for r, err := range recordbatch.Records(ours.Bytes, 0) {
		if err != nil {
			break
		}
		local = append(local, entry{r.Offset, digest(h, ours, &r)})
	}
	for r, err := range recordbatch.Records(theirs.Bytes, 0) {
		for err == nil && len(local) > 0 && local[0].offset < r.Offset {
			local = local[1:]
		}
		if err != nil || len(local) == 0 {
			break
		}
		if local[0].offset == r.Offset {
			if local[0].sum != digest(h, theirs, &r) {
				return common, r.Offset
			}
			common++
		}
	}
	return common, None
}

// digest returns a hash of a record and its producer.
func digest(h hash.Hash, b *recordbatch.Batch, r *recordbatch.Record) (sum [sha256.Size]byte) {
	h.Reset()
	var scratch [binary.MaxVarintLen64]byte
	number := func(n int64) { h.Write(binary.AppendVarint(scratch[:0], n)) }
	field := func(v []byte) {
		if v == nil {
			number(-1)
			return
		}
		number(int64(len(v)))
		h.Write(v)
	}
	if b.Control() {
		h.Write([]byte{1})
	} else {
		h.Write([]byte{0})
	}
	number(b.ProducerID)
	number(int64(b.ProducerEpoch))
	number(r.Timestamp)
	field(r.Key)
	field(r.Value)
	for _, header := range r.Headers() {
		field([]byte(header.Key))
		field(header.Value)
	}
	h.Sum(sum[:0])
	return sum
}
