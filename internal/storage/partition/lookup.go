package partition

import (
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

const (
	// maxCounted is the limit for the result of Size.
	maxCounted = 64 << 20
	// viewStep is how many entries of the view are processed before the lock is released.
	viewStep = 8192
)

// Size returns the approximate size in bytes of the batches in [from, limit), for fetch.min.bytes. It stops counting at
// 64 MiB.
func (l *Log) Size(from, limit int64) int64 { return l.SizeUpTo(from, limit, maxCounted) }

// SizeUpTo is Size for callers that only need to know whether there are enough bytes. If enough is positive, the result
// is positive whenever Read has a batch: a fetch does not read otherwise.
func (l *Log) SizeUpTo(from, limit, enough int64) int64 {
	enough = min(enough, maxCounted)
	var n int64
	if segEnd := l.segEnd.Load(); from < segEnd {
		segs, err := l.segments()
		if err != nil {
			return 1 // not 0, which would make the caller wait forever: the next read returns the error
		}
		for i := max(segment.Find(segs, from), 0); i < len(segs) && segs[i].Base < limit && n < enough; i++ {
			n += max(segs[i].Size.Load(), int64(len(segs[i].Flaws()))) // the size of a missing file is unknown
		}
		from = segEnd
	}
	for n < enough && from < limit {
		size, next := l.viewSize(from, limit, enough-n)
		if next == from {
			break
		}
		n, from = n+size, next
	}
	return min(n, maxCounted)
}

// viewSize counts at most viewStep entries of the view, and returns the offset after them: from only if there are none.
func (l *Log) viewSize(from, limit, enough int64) (bytes, next int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next = from
	i := l.find(from)
	for n := 0; i < len(l.view) && n < viewStep && bytes < enough && l.view[i].last() < limit; i, n = i+1, n+1 {
		if n == 0 && l.view[i].carried() {
			bytes = l.carriedBytes // their size is only known for all together
		}
		if !l.view[i].gap() {
			bytes += l.view[i].size()
		}
		next = l.view[i].last() + 1
	}
	return bytes, next
}

var noTimeOffset = TimeOffset{Offset: -1, TimestampMs: -1, LeaderEpoch: -1}

// OffsetForTime returns the first record with a timestamp >= tsMs.
func (l *Log) OffsetForTime(tsMs int64) (TimeOffset, error) { return l.OffsetForTimeFrom(0, tsMs) }

// OffsetForTimeFrom is OffsetForTime for the records from an offset on.
func (l *Log) OffsetForTimeFrom(from, tsMs int64) (TimeOffset, error) {
	return l.searchTime(from, func(maxTs int64) bool { return maxTs >= tsMs }, tsMs)
}

// MaxTimestamp returns the first record with the largest timestamp.
func (l *Log) MaxTimestamp() (TimeOffset, error) { return l.MaxTimestampFrom(0) }

// MaxTimestampFrom is MaxTimestamp for the records from an offset on.
func (l *Log) MaxTimestampFrom(from int64) (TimeOffset, error) {
	for range readAttempts {
		segEnd, start := l.segEnd.Load(), l.Start()
		largest, err := l.largestTime(max(start, from))
		if segEnd != l.segEnd.Load() || start != l.Start() {
			continue // this may also have caused the error
		}
		if err != nil {
			return noTimeOffset, err
		}
		if largest == segment.NoMaxTs {
			return noTimeOffset, nil
		}
		return l.OffsetForTimeFrom(from, largest)
	}
	return noTimeOffset, fmt.Errorf("search %s for the largest timestamp: batches moved on every attempt", l.id)
}

// largestTime returns the largest max timestamp of the batches from the log start on, or segment.NoMaxTs if there are none.
func (l *Log) largestTime(start int64) (int64, error) {
	largest := int64(segment.NoMaxTs)
	segs, err := l.segments()
	if err != nil {
		return 0, err
	}
	for _, s := range segs {
		if s.End.Load() <= start {
			continue
		}
		ts, err := l.scanMaxTs(s, start)
		if err != nil {
			return 0, err
		}
		largest = max(largest, ts)
	}
	l.eachView(start, func(e *entry) bool {
		largest = max(largest, e.maxTs)
		return true
	})
	return largest, nil
}

// scanMaxTs returns the largest batch timestamp in a segment from offset start on.
func (l *Log) scanMaxTs(s *segment.Segment, start int64) (int64, error) {
	overall, err := l.segmentMaxTs(s)
	if err != nil || start <= s.Base {
		return overall, err
	}
	// Usually a batch from start on has the largest timestamp of the whole segment, and the index finds it.
	if at, err := l.findTimeInSegment(s, start, func(maxTs int64) bool { return maxTs >= overall }, overall); err != nil || at >= 0 {
		return overall, err
	}
	h, err := l.store.files.Open(s)
	if err != nil {
		return 0, fmt.Errorf("read timestamps of %s: %w", l.id, err)
	}
	defer l.store.files.Release(h)
	pos, err := h.LookupOffset(start)
	if err != nil {
		return 0, err
	}
	largest := int64(segment.NoMaxTs)
	err = h.Scan(pos, s.Size.Load(), func(hdr *recordbatch.Header, _ int64) bool {
		if hdr.LastOffset() >= start {
			largest = max(largest, hdr.MaxTimestamp)
		}
		return true
	})
	return largest, err
}

// segmentMaxTs returns the largest batch timestamp in a segment.
func (l *Log) segmentMaxTs(s *segment.Segment) (int64, error) {
	if s.Prepared() {
		return s.MaxTs.Load(), nil
	}
	h, err := l.store.files.Open(s)
	if err != nil {
		return 0, fmt.Errorf("read timestamps of %s: %w", l.id, err)
	}
	defer l.store.files.Release(h)
	return s.MaxTs.Load(), nil
}

// eachView calls fn for the view's entries from offset from on until fn returns false. It releases the lock regularly.
func (l *Log) eachView(from int64, fn func(e *entry) bool) {
	for {
		l.mu.Lock()
		i := l.find(from)
		some := append([]entry(nil), l.view[i:min(len(l.view), i+viewStep)]...)
		l.mu.Unlock()
		if len(some) == 0 {
			return
		}
		for i := range some {
			if !fn(&some[i]) {
				return
			}
		}
		from = some[len(some)-1].last() + 1
	}
}

// searchTime finds the first batch, from offset from and the log start on, whose max timestamp satisfies want, and returns its first
// record with a timestamp >= tsMs. If the batch has none, although its header says so, the search continues after it.
func (l *Log) searchTime(from int64, want func(maxTs int64) bool, tsMs int64) (TimeOffset, error) {
	from = max(from, l.Start())
	for moved := 0; moved < readAttempts; {
		base, err := l.findTime(from, want, tsMs)
		if err != nil || base < 0 {
			return noTimeOffset, err
		}
		batch, err := l.Read(nil, base, l.End(), 1, true)
		if err != nil {
			if from = l.Start(); from > base {
				moved++
				continue
			}
			return noTimeOffset, fmt.Errorf("search %s for time %d: %w", l.id, tsMs, err)
		}
		if len(batch) == 0 { // compaction has just removed it
			moved++
			continue
		}
		hdr, err := recordbatch.ParseHeader(batch)
		if err != nil {
			return noTimeOffset, fmt.Errorf("search %s for time %d: %w: %w", l.id, tsMs, ErrCorrupt, err)
		}
		for r, err := range recordbatch.Records(batch, 0) {
			if err != nil {
				return noTimeOffset, fmt.Errorf("search %s for time %d: %w", l.id, tsMs, err)
			}
			if r.Timestamp >= tsMs && r.Offset >= from {
				return TimeOffset{Offset: r.Offset, TimestampMs: r.Timestamp, LeaderEpoch: hdr.LeaderEpoch}, nil
			}
		}
		from = hdr.LastOffset() + 1
	}
	return noTimeOffset, fmt.Errorf("search %s for time %d: batches moved on every attempt", l.id, tsMs)
}

// findTime returns an offset in the first batch from offset from on that satisfies want, or -1 if there is none.
func (l *Log) findTime(from int64, want func(maxTs int64) bool, tsMs int64) (int64, error) {
	for range readAttempts {
		segEnd := l.segEnd.Load()
		at, err := l.findTimeOnce(from, want, tsMs)
		switch {
		case errors.Is(err, errMoved): // deleted by retention in the meantime
			from = max(from, l.Start())
		case err != nil || l.segEnd.Load() == segEnd:
			return at, err
		}
	}
	return -1, fmt.Errorf("search %s for time %d: batches moved on every attempt", l.id, tsMs)
}

func (l *Log) findTimeOnce(from int64, want func(maxTs int64) bool, tsMs int64) (int64, error) {
	if from < l.segEnd.Load() {
		segs, err := l.segments()
		if err != nil {
			return -1, err
		}
		for i := max(segment.Find(segs, from), 0); i < len(segs); i++ {
			ts, err := l.segmentMaxTs(segs[i])
			if err != nil {
				return -1, l.segmentError(segs, from, err)
			}
			if !want(ts) {
				continue
			}
			at, err := l.findTimeInSegment(segs[i], from, want, tsMs)
			if err != nil {
				return -1, l.segmentError(segs, from, err)
			}
			if at >= 0 {
				return at, nil
			}
		}
	}
	found := int64(-1)
	l.eachView(from, func(e *entry) bool {
		if want(e.maxTs) {
			found = max(e.base, from)
			return false
		}
		return true
	})
	return found, nil
}

func (l *Log) findTimeInSegment(s *segment.Segment, from int64, want func(maxTs int64) bool, tsMs int64) (int64, error) {
	h, err := l.store.files.Open(s)
	if err != nil {
		return -1, err
	}
	defer l.store.files.Release(h)
	pos, err := h.LookupTime(tsMs)
	if err != nil {
		return -1, err
	}
	if from > s.Base {
		p, err := h.LookupOffset(from)
		if err != nil {
			return -1, err
		}
		pos = max(pos, p)
	}
	found := int64(-1)
	err = h.ScanBy(segment.WalkBlock, pos, s.Size.Load(), func(hdr *recordbatch.Header, _ int64) bool {
		if hdr.LastOffset() >= from && want(hdr.MaxTimestamp) {
			found = max(hdr.BaseOffset, from)
			return false
		}
		return true
	})
	for _, f := range s.Flaws() {
		if f.End > pos && f.To > max(f.From, from) && (found < 0 || f.From < found) { // it may hide the answer
			return -1, &f
		}
	}
	return found, err
}

// SegmentInfos returns the parts of the log, oldest first: segment files, then what is only in the WAL.
func (l *Log) SegmentInfos() ([]SegmentInfo, error) {
	segs, err := l.segments()
	if err != nil {
		return nil, err
	}
	out := make([]SegmentInfo, 0, len(segs)+1)
	for _, s := range segs {
		if end := s.End.Load(); end > l.Start() {
			out = append(out, SegmentInfo{BaseOffset: s.Base, EndOffset: end, Bytes: s.Size.Load()})
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.view) > 0 || len(out) == 0 {
		out = append(out, SegmentInfo{BaseOffset: l.segEnd.Load(), EndOffset: l.end.Load(), Bytes: l.viewBytes + l.carriedBytes, InWAL: true})
	}
	return out, nil
}
