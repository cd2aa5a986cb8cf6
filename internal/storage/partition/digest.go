package partition

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// DigestSome returns a digest of the records with a value in [from, to), and their number. It stops after the first batch
// with which it has read maxBytes. next is where to continue: to when everything was read. The sum of the digests of two
// parts is that of both together.
//
// Two replicas with the same clean point have the same digest below it if all their batches from there on are as they
// were written. Records without a value are left out, because one replica may have copied the log from a leader that had
// purged them. It returns ErrOutOfRange or ErrCorrupt.
func (l *Log) DigestSome(from, to, maxBytes int64) (sum uint64, records int, next int64, err error) {
	if start, end := l.Start(), l.End(); from < start || to > end || from > to {
		return 0, 0, from, fmt.Errorf("compute digest of %s from %d to %d, log is %d to %d: %w", l.id, from, to, start, end, ErrOutOfRange)
	}
	var buf []byte
	reader := audit{l: l, epoch: l.epochCheck()}
	for at := from; at < to; {
		if buf, err = reader.read(buf, at, to); err != nil {
			return 0, 0, at, err
		}
		if len(buf) == 0 {
			break // there is only a gap, or the last batch extends beyond to
		}
		for b, err := range recordbatch.Batches(buf) {
			if err != nil {
				return 0, 0, at, fmt.Errorf("compute digest of %s at %d: %w: %w", l.id, at, ErrCorrupt, err)
			}
			for r, err := range recordbatch.Records(b.Bytes, 0) {
				if b.Control() { // markers are removed like tombstones
					break
				}
				if err != nil {
					return 0, 0, at, fmt.Errorf("compute digest of %s at %d: %w: %w", l.id, at, ErrCorrupt, err)
				}
				if r.Offset >= from && r.Value != nil {
					sum += digestOf(&r)
					records++
				}
			}
			at = b.LastOffset() + 1
			if maxBytes -= int64(len(b.Bytes)); maxBytes <= 0 && at < to {
				return sum, records, at, nil
			}
		}
	}
	return sum, records, to, nil
}

// digestOf returns a CRC-32C of {offset 8 bytes, timestamp 8}, big endian, and the encoded record.
func digestOf(r *recordbatch.Record) uint64 {
	var head [16]byte
	binary.BigEndian.PutUint64(head[:], uint64(r.Offset))
	binary.BigEndian.PutUint64(head[8:], uint64(r.Timestamp))
	return uint64(crc32.Update(crc32.Checksum(head[:], castagnoli), castagnoli, r.Encoded()))
}

// Digest returns the digest of the records with a value from the log start to the clean point. See Log.DigestSome.
func (r *Inspected) Digest() (sum uint64, err error) {
	if r.Points.Clean <= r.Start {
		return 0, nil
	}
	err = r.segmentBatches(func(b *recordbatch.Batch) error {
		if b.Control() || b.LastOffset() < r.Start || b.BaseOffset >= r.Points.Clean {
			return nil
		}
		for rec, err := range recordbatch.Records(b.Bytes, 0) {
			if err != nil {
				return fmt.Errorf("%w: %w", ErrCorrupt, err)
			}
			if rec.Value != nil && rec.Offset >= r.Start && rec.Offset < r.Points.Clean {
				sum += digestOf(&rec)
			}
		}
		return nil
	})
	if err != nil {
		return 0, fmt.Errorf("compute digest of %s: %w", r.ID, err)
	}
	return sum, nil
}
