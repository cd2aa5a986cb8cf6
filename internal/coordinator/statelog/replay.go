package statelog

import (
	"context"
	"errors"
	"fmt"
	"unicode/utf16"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

const loadBytes = 1 << 20

// Replay passes the batches of a partition that contain offsets in [from, end) to visit, in order. It returns ErrNotCoordinator when ctx ends.
// end is at most the high watermark.
func Replay(ctx context.Context, log Log, partition, leaderEpoch int32, from, end int64, visit func(b *recordbatch.Batch, from int64) error) error {
	var buf []byte
	for from < end {
		if ctx.Err() != nil {
			return ErrNotCoordinator
		}
		var err error
		if buf, err = log.Read(partition, leaderEpoch, buf[:0], from, loadBytes); err != nil {
			return fmt.Errorf("read from offset %d: %w", from, err)
		}
		if len(buf) == 0 {
			return nil // the rest was discarded
		}
		next := from
		for b, err := range recordbatch.Batches(buf) {
			if err != nil {
				return fmt.Errorf("batch at offset %d: %w", next, errors.Join(ErrCorruptRecord, err))
			}
			if err := visit(&b, from); err != nil {
				return fmt.Errorf("batch at offset %d: %w", b.BaseOffset, err)
			}
			next = max(next, b.LastOffset()+1)
		}
		if next <= from {
			return fmt.Errorf("read from offset %d returned no records below %d: %w", from, end, ErrCorruptRecord)
		}
		from = next
	}
	return nil
}

// EachRecord passes the records of a batch at and above an offset to add.
func EachRecord(b *recordbatch.Batch, from int64, add func(key, value []byte) error) error {
	if b.LastOffset() < from {
		return nil
	}
	for r, err := range recordbatch.Records(b.Bytes, 0) {
		if err == nil && r.Offset >= from {
			err = add(r.Key, r.Value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// PartitionOf returns the partition that holds an id if the topic has n partitions, or -1 if n is 0. It uses the hash of a Java
// string (L1).
func PartitionOf(id string, n int32) int32 {
	if n <= 0 {
		return -1
	}
	var hash int32
	for _, r := range id {
		if r >= 0x10000 {
			high, low := utf16.EncodeRune(r)
			hash = 31*(31*hash+high) + low
		} else {
			hash = 31*hash + r
		}
	}
	return (hash & 0x7fffffff) % n
}
