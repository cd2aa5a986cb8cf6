package mirrorcheck

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// bounds are the log start, the last stable offset and the high watermark of a partition.
type bounds struct{ start, stable, end int64 }

// log is a partition of one cluster.
type log interface {
	bounds(ctx context.Context) (bounds, error)
	// fetch returns at least one batch, or an error such as kerr.OffsetOutOfRange.
	fetch(ctx context.Context, offset int64, committed bool) (*kmsg.FetchResponseTopicPartition, error)
}

// fate is what a read_committed consumer does with a record.
type fate int8

const (
	visible fate = iota
	aborted
	undecided // its transaction may have been open when the comparison began
)

type batch struct {
	recordbatch.Batch
	fate fate
}

type record struct {
	offset, timestamp int64
	key, value        []byte // nil: null
	headers           []recordbatch.RecordHeader
	fate              fate
}

// reader reads the data of a log below an end. Its methods take a position, which must never decrease.
type reader struct {
	log log
	bounds
	next    int64    // to fetch
	batches []batch  // fetched, without control batches and empty ones
	records []record // of batches[0], if decoded
	decoded bool
}

// batch returns the first batch that ends at pos or later, or nil at the end.
func (r *reader) batch(ctx context.Context, pos int64) (*batch, error) {
	for {
		for len(r.batches) > 0 && r.batches[0].LastOffset() < pos {
			r.drop()
		}
		if len(r.batches) > 0 && r.batches[0].BaseOffset < r.end {
			return &r.batches[0], nil
		}
		if r.next = max(r.next, pos, r.start); r.next >= r.end || len(r.batches) > 0 {
			return nil, nil
		}
		if err := r.fill(ctx); err != nil {
			return nil, err
		}
	}
}

func (r *reader) drop() { r.batches, r.records, r.decoded = r.batches[1:], nil, false }

// record returns the first record at pos or later, or nil at the end.
func (r *reader) record(ctx context.Context, pos int64) (*record, error) {
	for {
		b, err := r.batch(ctx, pos)
		if b == nil {
			return nil, err
		}
		if !r.decoded {
			if r.records, err = decode(b); err != nil {
				return nil, fmt.Errorf("the batch at offset %d is damaged: %w", b.BaseOffset, err)
			}
			r.decoded = true
		}
		for len(r.records) > 0 && r.records[0].offset < pos {
			r.records = r.records[1:]
		}
		switch {
		case len(r.records) == 0:
			r.drop()
		case r.records[0].offset >= r.end:
			return nil, nil
		default:
			return &r.records[0], nil
		}
	}
}

func decode(b *batch) ([]record, error) {
	var all []record
	for r, err := range recordbatch.Records(b.Bytes, 0) {
		if err != nil {
			return nil, err
		}
		headers := r.Headers()
		for i := range headers {
			headers[i].Value = bytes.Clone(headers[i].Value)
		}
		all = append(all, record{r.Offset, r.Timestamp, bytes.Clone(r.Key), bytes.Clone(r.Value), headers, b.fate})
	}
	return all, nil
}

// fill fetches once, or moves the start if the log has been trimmed.
func (r *reader) fill(ctx context.Context) error {
	from, committed := r.next, r.next < r.stable
	resp, err := r.log.fetch(ctx, from, committed)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		if now, failed := r.log.bounds(ctx); failed == nil && now.start > from {
			r.start = now.start
			return nil
		}
	}
	if err != nil {
		return fmt.Errorf("cannot read offset %d: %w", from, err)
	}
	fates := newFates(resp.AbortedTransactions, committed)
	for b, err := range recordbatch.Batches(resp.RecordBatches) {
		if err != nil && r.next > from { // a response may end with a part of a batch
			break
		}
		if err == nil {
			_, err = recordbatch.VerifyCRC(b.Bytes)
		}
		if err != nil {
			return fmt.Errorf("the batch at offset %d is damaged, or has format 0 or 1: %w", r.next, err)
		}
		if f := fates.of(b); b.LastOffset() >= r.next && !b.Control() && b.Count > 0 {
			r.batches = append(r.batches, batch{b, f})
		}
		r.next = max(r.next, b.LastOffset()+1)
	}
	if r.next == from {
		return fmt.Errorf("the answer for offset %d has only earlier offsets", from)
	}
	return nil
}

// fates applies the aborted transactions of one response to its batches, in order, as consumers do.
type fates struct {
	known    bool
	upcoming []kmsg.FetchResponseTopicPartitionAbortedTransaction
	aborting map[int64]bool // by producer id
}

func newFates(all []kmsg.FetchResponseTopicPartitionAbortedTransaction, known bool) *fates {
	slices.SortFunc(all, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	return &fates{known, all, map[int64]bool{}}
}

func (f *fates) of(b recordbatch.Batch) fate {
	for ; len(f.upcoming) > 0 && f.upcoming[0].FirstOffset <= b.LastOffset(); f.upcoming = f.upcoming[1:] {
		f.aborting[f.upcoming[0].ProducerID] = true
	}
	switch {
	case b.Control():
		if m, err := recordbatch.ParseMarker(b.Bytes); err == nil && !m.Commit {
			delete(f.aborting, b.ProducerID)
		}
	case b.Transactional() && !f.known:
		return undecided
	case b.Transactional() && f.aborting[b.ProducerID]:
		return aborted
	}
	return visible
}
