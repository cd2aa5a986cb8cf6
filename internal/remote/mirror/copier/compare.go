package copier

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// This file checks that the source still has the log that was copied (X7).

// span is the offsets [base, end) of a batch.
type span struct{ base, end int64 }

// before returns the last local batch that ends below an offset. Its Bytes are nil if there is none.
func before(log Log, offset int64) (recordbatch.Batch, error) {
	bytes, err := log.BatchBefore(min(offset, log.End()))
	if err != nil {
		return recordbatch.Batch{}, fmt.Errorf("read the copy below offset %d: %w", offset, err)
	}
	if len(bytes) == 0 {
		return recordbatch.Batch{}, nil
	}
	h, err := recordbatch.ParseHeader(bytes)
	return recordbatch.Batch{Header: h, Bytes: bytes}, err
}

// own reports whether a mirror has written the batch: this one, or one that it copies.
func own(b *recordbatch.Batch) bool {
	if !b.Control() {
		return false
	}
	m, err := recordbatch.ParseMarker(b.Bytes)
	return err == nil && m.CoordinatorEpoch == OwnCoordinatorEpoch
}

// lastCopied returns the last batch that is neither a gap nor a mirror's own marker; zero if there is none.
func lastCopied(log Log) (span, error) {
	for below := log.End(); ; {
		b, err := before(log, below)
		if err != nil || b.Bytes == nil {
			return span{}, err
		}
		if !own(&b) {
			return span{b.BaseOffset, b.LastOffset() + 1}, nil
		}
		below = b.BaseOffset
	}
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
	if !recordbatch.Copyable(*theirs) {
		return 0, nil
	}
	for below := theirs.LastOffset() + 1; below > theirs.BaseOffset; {
		ours, err := before(c.log, below)
		if err != nil || ours.Bytes == nil || ours.LastOffset() < theirs.BaseOffset {
			return common, err
		}
		below = ours.BaseOffset
		if own(&ours) {
			continue
		}
		n, differsAt := compareBatches(&ours, theirs)
		if differsAt != None {
			c.stop(metadata.HaltDiffers, differsAt, "the source has another record at offset %d", differsAt)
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
