package partition

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"sync"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// checksumBytes is the number of bytes that Checksum reads at once.
const checksumBytes = 256 << 10

// checksumBuffers keeps the read buffers of ChecksumSome, which the comparison of replicas calls many times per second.
var checksumBuffers = sync.Pool{New: func() any { return new([]byte) }}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ReadForPush appends complete batches from offset from on to dst, for a follower. It reads up to the current log end,
// durable or not, at most maxBytes but at least one batch if there is one. next is the offset after them, or from if
// there are none. prevEpoch is the leader epoch of the record before from, or -1 if the log does not contain it.
// Batches in the WAL cause no allocation if dst has room for maxBytes + 64 bytes. As with Read, there may be more after
// next. Offsets whose batches compaction has removed are covered by empty batches, so the first batch begins at or before
// from and each other one where the one before it ends (K1). It returns ErrOutOfRange or ErrCorrupt.
func (l *Log) ReadForPush(dst []byte, from int64, maxBytes int) (out []byte, next int64, prevEpoch int32, err error) {
	l.mu.Lock()
	end := l.end.Load()
	prevEpoch, _ = l.epochAt(from - 1)
	l.mu.Unlock()
	out, err = l.Read(dst, from, end, maxBytes, true)
	if err == nil && from < l.segEnd.Load() { // a wrong epoch would enter the follower's lineage
		err = l.checkEpochs(out[len(dst):])
	}
	if err != nil {
		return dst, from, prevEpoch, err
	}
	// The cleaner raises the verbatim point before it replaces segments, so this covers what was just read.
	if from < l.verbatim.Load() && from < end {
		if out, err = l.fillGaps(out, len(dst), from, end, maxBytes); err != nil {
			return dst, from, prevEpoch, err
		}
	}
	if next, err = recordbatch.NextOffset(out[len(dst):], from); err != nil {
		return dst, from, prevEpoch, fmt.Errorf("read %s at %d: %w: %w", l.id, next, ErrCorrupt, err)
	}
	return out, next, prevEpoch, nil
}

// BatchSum contains the parts of a batch that a log checksum covers.
type BatchSum struct {
	Base, Last  int64  // offsets of the first and last record
	CRC         uint32 // of the batch, from its producer or after setting the log append time
	LeaderEpoch int32
}

func sumOf(h *recordbatch.Header) BatchSum {
	return BatchSum{Base: h.BaseOffset, Last: h.LastOffset(), CRC: h.CRC, LeaderEpoch: h.LeaderEpoch}
}

// Extend adds this batch to a checksum: a CRC-32C over {CRC 4 bytes, base offset 8, leader epoch 4}, big endian.
func (b *BatchSum) Extend(crc uint32) uint32 {
	var sum [16]byte
	binary.BigEndian.PutUint32(sum[:], b.CRC)
	binary.BigEndian.PutUint64(sum[4:], uint64(b.Base))
	binary.BigEndian.PutUint32(sum[12:], uint32(b.LeaderEpoch))
	return crc32.Update(crc, castagnoli, sum[:])
}

// Checksum reads and verifies all batches that lie completely in [from, to), and returns their checksum
// (BatchSum.Extend, from 0) and number. The checksum is equal on all replicas with the same batches, wherever they are
// stored. It returns ErrOutOfRange or ErrCorrupt.
func (l *Log) Checksum(from, to int64) (crc uint32, batches int, err error) {
	crc, batches, _, err = l.ChecksumSome(0, from, to, math.MaxInt64)
	return crc, batches, err
}

// ChecksumSome is Checksum that continues crc and stops after the first batch with which it has read maxBytes. next is
// where to continue: to when everything was read. After an error it is the start of the failed read, and the damage is
// at most MaxReadBytes, or one batch, after it.
func (l *Log) ChecksumSome(crc uint32, from, to, maxBytes int64) (sum uint32, batches int, next int64, err error) {
	if start, end := l.Start(), l.End(); from < start || to > end || from > to {
		return 0, 0, from, fmt.Errorf("compute checksum of %s from %d to %d, log is %d to %d: %w", l.id, from, to, start, end, ErrOutOfRange)
	}
	kept := checksumBuffers.Get().(*[]byte)
	buf := *kept
	defer func() { *kept = buf; checksumBuffers.Put(kept) }()
	reader := audit{l: l, epoch: l.epochCheck()}
	for at := from; at < to; {
		if buf, err = reader.read(buf, at, to); err != nil {
			return 0, 0, at, err
		}
		if len(buf) == 0 {
			break // the last batch extends beyond to
		}
		for b := buf; len(b) > 0; {
			h, err := recordbatch.VerifyCRC(b)
			if err != nil {
				return 0, 0, at, fmt.Errorf("compute checksum of %s at %d: %w: %w", l.id, at, ErrCorrupt, err)
			}
			if h.BaseOffset >= from {
				batch := sumOf(&h)
				crc = batch.Extend(crc)
				batches++
			}
			at, b = h.LastOffset()+1, b[h.Size():]
			if maxBytes -= int64(h.Size()); maxBytes <= 0 && at < to {
				return crc, batches, at, nil
			}
		}
	}
	return crc, batches, to, nil
}
