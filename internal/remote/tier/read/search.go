package read

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

var notFound = partition.TimeOffset{Offset: -1, TimestampMs: -1, LeaderEpoch: -1}

// OffsetForTime returns the first record from the log start on and below offset until whose timestamp is at least timestampMs. The offset
// is -1 if there is none.
func (s Stored) OffsetForTime(ctx context.Context, timestampMs, until int64) (found partition.TimeOffset, err error) {
	err = s.withHead(func(head *metadata.Head) error {
		found, err = s.offsetForTime(ctx, head, timestampMs, until)
		return err
	})
	return found, err
}

func (s Stored) offsetForTime(ctx context.Context, head *metadata.Head, timestampMs, until int64) (partition.TimeOffset, error) {
	if head.LogStart >= min(until, head.End) {
		return notFound, nil
	}
	m, err := s.manifest(ctx, head)
	if err != nil {
		return notFound, err
	}
	for from := head.LogStart; from < until; {
		chunk, ok, err := m.FindTime(s.pages(ctx), from, timestampMs)
		if !ok || chunk.Base >= until {
			return notFound, err
		}
		footer, err := s.footer(ctx, chunk)
		if err != nil {
			return notFound, err
		}
		i := footer.FindTime(from, timestampMs)
		if i == len(footer.Blocks) {
			from = chunk.End
			continue
		}
		p := Place{Block: footer.Blocks[i], Chunk: chunk}
		if p.Base >= until {
			break
		}
		var found partition.TimeOffset
		var invalid error
		err = s.block(ctx, p, func(batches []byte) { found, invalid = firstAt(batches, from, until, timestampMs) })
		if err = errors.Join(err, invalid); err != nil {
			return notFound, err
		}
		if found.Offset >= 0 {
			return found, nil
		}
		from = p.End // the timestamp belongs to a deleted record, or only to a header
	}
	return notFound, nil
}

// firstAt returns the first record of [from, until) whose timestamp is at least timestampMs.
func firstAt(batches []byte, from, until, timestampMs int64) (partition.TimeOffset, error) {
	for b := range recordbatch.Batches(batches) {
		if b.LastOffset() < from || b.MaxTimestamp < timestampMs {
			continue
		}
		for r, err := range recordbatch.Records(b.Bytes, 0) {
			switch {
			case err != nil: // not wrapped: the errors of a batch would blame the client
				return notFound, fmt.Errorf("%w: search the batch at offset %d: %v", ErrStore, b.BaseOffset, err)
			case r.Offset >= until:
				return notFound, nil
			case r.Offset >= from && r.Timestamp >= timestampMs:
				return partition.TimeOffset{Offset: r.Offset, TimestampMs: r.Timestamp, LeaderEpoch: b.LeaderEpoch}, nil
			}
		}
	}
	return notFound, nil
}

// MaxTimestamp returns the first stored record from the log start on with the largest timestamp, if that is at least floorMs. The offset
// is -1 otherwise.
func (s Stored) MaxTimestamp(ctx context.Context, floorMs int64) (found partition.TimeOffset, err error) {
	found = notFound
	err = s.withHead(func(head *metadata.Head) error {
		if head.LogStart >= head.End {
			return nil
		}
		largest, err := s.largestTime(ctx, head)
		if err == nil && largest >= max(floorMs, 0) {
			found, err = s.offsetForTime(ctx, head, largest, head.End)
		}
		return err
	})
	return found, err
}

// largestTime returns the largest timestamp from the log start on. It downloads a block only if the log start lies in it and the
// timestamp may too.
func (s Stored) largestTime(ctx context.Context, head *metadata.Head) (int64, error) {
	places, footer, err := s.locate(ctx, head, head.LogStart, 1)
	if err != nil {
		return 0, err
	}
	m, err := s.manifest(ctx, head)
	if err != nil {
		return 0, err
	}
	first := places[0]
	_, largest, err := m.Summary(s.pages(ctx), first.Chunk.End)
	for _, b := range footer.Blocks {
		if b.Base >= head.LogStart {
			largest = max(largest, b.MaxTimestampMs)
		}
	}
	if err != nil || first.MaxTimestampMs <= largest {
		return largest, err
	}
	var invalid error
	err = s.block(ctx, first, func(batches []byte) { largest, invalid = largestFrom(batches, head.LogStart, largest) })
	return largest, errors.Join(err, invalid)
}

// largestFrom returns the largest of floorMs and the timestamps of the records from an offset on.
func largestFrom(batches []byte, from, floorMs int64) (int64, error) {
	for b := range recordbatch.Batches(batches) {
		if b.BaseOffset >= from {
			floorMs = max(floorMs, b.MaxTimestamp)
		} else if b.LastOffset() >= from {
			for r, err := range recordbatch.Records(b.Bytes, 0) {
				if err != nil {
					return 0, fmt.Errorf("%w: search the batch at offset %d: %v", ErrStore, b.BaseOffset, err)
				}
				if r.Offset >= from {
					floorMs = max(floorMs, r.Timestamp)
				}
			}
		}
	}
	return floorMs, nil
}

// Local is the part of a log that is on this node's disk.
type Local interface {
	Start() int64
	// OffsetForTimeFrom and MaxTimestampFrom ignore the records below offset from.
	OffsetForTimeFrom(from, timestampMs int64) (partition.TimeOffset, error)
	MaxTimestampFrom(from int64) (partition.TimeOffset, error)
}

// Largest is the timestamp with which Search looks for the largest one.
const Largest = -3

// Search is a search by time, or for Largest, in both tiers from the log start on (S14). It uses the store only if the disk lacks a part
// of the log.
func (s Stored) Search(ctx context.Context, local Local, timestampMs int64) (partition.TimeOffset, error) {
	for range headAttempts {
		localStart := local.Start()
		found, err := s.searchOnce(ctx, local, localStart, timestampMs)
		if local.Start() == localStart && !errors.Is(err, ErrDeleted) { // or records may have left the disk unseen
			return found, err
		}
	}
	return notFound, fmt.Errorf("%w: the start of %s moved during each attempt", ErrStore, s.Folder)
}

func (s Stored) searchOnce(ctx context.Context, local Local, localStart, timestampMs int64) (partition.TimeOffset, error) {
	start := localStart
	if head := s.Head(); head.IsTiered() {
		start = head.LogStart
	}
	if timestampMs != Largest {
		if start < localStart {
			if found, err := s.OffsetForTime(ctx, timestampMs, localStart); err != nil || found.Offset >= 0 {
				return found, err
			}
		}
		return local.OffsetForTimeFrom(start, timestampMs)
	}
	onDisk, err := local.MaxTimestampFrom(start)
	if err != nil || start >= localStart {
		return onDisk, err
	}
	if found, err := s.MaxTimestamp(ctx, onDisk.TimestampMs); err != nil || found.Offset >= 0 {
		return found, err
	}
	return onDisk, nil
}
