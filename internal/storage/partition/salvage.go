package partition

import (
	"hash/crc32"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// This file decides what is left of a damaged WAL record. One flipped bit is corrected in everything
// that Chronik has written itself, and in batch headers. A user's records are never guessed: their
// batch becomes a placeholder.

// salvageRecord implements wal.Options.Salvage.
func salvageRecord(d *wal.DamagedRecord) bool {
	batches, ok := batchesOfRecord(d.Kind, d.Payload)
	if !ok {
		return false
	}
	if d.Flipped == wal.NoBit {
		return salvageBatches(d, batches)
	}
	// The batches are at the end of the payload, so positions are counted from there.
	fromEnd := len(d.Payload) - d.Flipped/8
	for i := len(batches) - 1; i >= 0; i-- {
		b := &batches[i]
		if !b.Placeholder() && recordbatch.Checksum(b.Bytes) != b.CRC {
			return false // more than one bit is wrong after all
		}
		inRecords := fromEnd > 0 && fromEnd <= len(b.Bytes)-recordbatch.HeaderSize
		if inRecords && !b.Control() {
			d.Uncorrect()
			recordbatch.MakePlaceholder(b.Bytes)
		}
		fromEnd -= len(b.Bytes)
	}
	return true
}

// salvageBatches replaces the batches that fail their own checksums, if they account for all damage.
// The record and its batches use the same CRC, so damage within a batch changes both checksums by the
// same amount, apart from the bytes that follow.
func salvageBatches(d *wal.DamagedRecord, batches []recordbatch.Batch) bool {
	unexplained := crc32.Checksum(d.Payload, castagnoli) ^ d.Sum
	var explained uint32
	for i := range batches {
		b := &batches[i]
		explained = afterBytes(explained, len(b.Bytes))
		difference := recordbatch.Checksum(b.Bytes) ^ b.CRC
		storedAsDamaged := d.Kind != kindAppend && b.Placeholder()
		if difference != 0 && !storedAsDamaged {
			explained ^= difference
			recordbatch.MakeUnverifiedPlaceholder(b.Bytes)
		}
	}
	return explained == unexplained
}

// afterBytes returns what the difference of two CRCs becomes when both cover n more equal bytes.
func afterBytes(difference uint32, n int) uint32 {
	if difference == 0 {
		return 0
	}
	return ^crc32.Update(^difference, castagnoli, make([]byte, n))
}

// batchesOfRecord returns the batches that a record ends with, and whether it could be decoded.
func batchesOfRecord(kind uint8, payload []byte) (batches []recordbatch.Batch, ok bool) {
	p, rest, err := parsePrefix(payload)
	if err != nil {
		return nil, false
	}
	switch kind {
	case kindAppend, kindMove:
	case kindState:
		st, _, err := decodeState(p, rest)
		if err != nil {
			return nil, false
		}
		rest = st.carried
	default:
		return nil, kind < kindEnd
	}
	for b, err := range recordbatch.Batches(rest) {
		if err != nil {
			return nil, false
		}
		batches = append(batches, b)
	}
	return batches, true
}
