package partition

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/twmb/franz-go/pkg/kbin"
)

// This file records the sums of the lists of aborted transactions, and rebuilds a wrong list from the log's batches.

// sectionLists is the tag of the State section with {base, bytes, checksum}, all varints, for each segment that has a list.
const sectionLists = 4

// RecordListSums makes States record the sums from now on. Earlier builds cannot replay such States.
func (s *Store) RecordListSums() { s.recordsLists.Store(true) }

// encodeLists returns the content of the section, or nil. The caller holds mu.
func (l *Log) encodeLists() (b []byte) {
	segs := l.segs.Load()
	if segs == nil || !l.store.recordsLists.Load() {
		return l.damage.lists
	}
	for _, s := range *segs {
		if x := s.ListSum(); x.Bytes > 0 {
			for _, v := range [...]int64{s.Base, x.Bytes, int64(x.CRC)} {
				b = binary.AppendVarint(b, v)
			}
		}
	}
	return b
}

// recordedLists returns the sums of the last State before the start, by the base offset of their segments.
func (l *Log) recordedLists() map[int64]segment.ListSum {
	l.mu.Lock()
	defer l.mu.Unlock()
	sums := map[int64]segment.ListSum{}
	for d := (kbin.Reader{Src: l.damage.lists}); d.Ok() && len(d.Src) > 0; {
		base := d.Varlong()
		sums[base] = segment.ListSum{Bytes: d.Varlong(), CRC: uint32(d.Varlong())}
	}
	return sums
}

// rebuildLists replaces the wrong lists that precede all other damage. It reads the log from its start, where a transaction may begin.
func (l *Log) rebuildLists(ctx context.Context) error {
	start, clean := l.Start(), l.CleanPoints().Clean
	all := l.segs.Load()
	if all == nil {
		return nil
	}
	segs, n := (*all)[max(segment.Find(*all, start), 0):], 0
	for i, seg := range segs {
		if seg.ListWrong() {
			n = i + 1
		} else if seg.FlawFrom(start) != nil {
			break
		}
	}
	open := openTransactions{}
	for _, seg := range segs[:n] {
		was := seg.ListSum()
		list, err := l.deriveList(ctx, seg, clean, open)
		if err == nil && seg.ListWrong() {
			if err = l.replaceList(seg, was, list); err == nil {
				err = l.scanSegment(ctx, seg, false)
			}
		}
		if isDamage(err) { // which then keeps the next attempt from reading the log
			return l.scanSegment(ctx, seg, false)
		}
		if err != nil {
			return fmt.Errorf("rebuild aborted transactions of %s: %w", seg.Path, err)
		}
	}
	return nil
}

// deriveList follows the transactions of a segment from an offset on, and returns those that it aborts.
func (l *Log) deriveList(ctx context.Context, seg *segment.Segment, from int64, open openTransactions) (list []segment.Aborted, err error) {
	v := l.verifier(seg)
	if v.Files, err = l.store.files.OpenUnchecked(seg); err != nil {
		return nil, err
	}
	defer l.store.files.Release(v.Files)
	flaws, failed := v.Run(ctx, func(h *recordbatch.Header, position int64) {
		if err != nil || h.LastOffset() < from {
			return
		}
		b := recordbatch.Batch{Header: *h}
		if h.Control() {
			b.Bytes = make([]byte, h.Size())
			err = v.Files.ReadAt(b.Bytes, position)
		}
		a, aborts, invalid := open.follow(&b)
		if err = cmp.Or(err, invalid); aborts {
			list = append(list, a)
		}
	})
	if n := len(flaws); failed == nil && n > 0 && flaws[n-1].To > from {
		failed = flaws[n-1].Err
	}
	return list, cmp.Or(failed, err)
}

// replaceList writes a derived list, unless the segment has left the log or its sum has changed.
func (l *Log) replaceList(seg *segment.Segment, was segment.ListSum, list []segment.Aborted) error {
	s := l.store
	s.maint.Lock()
	defer s.maint.Unlock()
	if segs := l.segs.Load(); s.Get(l.id) != l || segs == nil || !slices.Contains(*segs, seg) || seg.ListSum() != was {
		return errAbandoned
	}
	if err := seg.ReplaceList(s.fs, list); err != nil {
		s.stopIfFailed(err)
		return err
	}
	s.logger.Warn("rebuilt a damaged list of aborted transactions", "partition", l.id.String(), "segment", seg.Path)
	return nil
}

// checkLists verifies the lists of the segments with offsets at or above from.
func (l *Log) checkLists(from int64) error {
	segs, err := l.segments()
	for _, seg := range segs[max(segment.Find(segs, from), 0):] {
		if err := seg.CheckList(l.store.fs); err != nil {
			return l.segmentError(segs, from, err)
		}
	}
	return err
}
