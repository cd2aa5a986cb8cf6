package partition

import (
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

// Extent is a run of complete batches: their size, and an offset after the last and not after the next one.
type Extent struct {
	Bytes int64
	End   int64 // exclusive; the start of the run if it is empty
}

// Extent returns how much there is to read, without reading records: the batches that repeated calls of Read(.., End,
// ..) return from offset from on, with limit, maxBytes and minOne as in Read. The result stays valid until the log start
// passes from, even if the batches move to segments, unless the cleaner replaces them: see Snapshot. It may cover only a
// part of the available batches. Unlike Read, it continues from segments into the WAL. It returns ErrOutOfRange or
// ErrCorrupt.
func (l *Log) Extent(from, limit int64, maxBytes int, minOne bool) (Extent, error) {
	return l.extent(nil, from, limit, maxBytes, minOne)
}

// extent implements Extent for a snapshot of version v, or without one if v is nil.
func (l *Log) extent(v *version, from, limit int64, maxBytes int, minOne bool) (Extent, error) {
	left := int64(min(maxBytes, MaxReadBytes))
	all := Extent{End: from}
	for moved := 0; moved < readAttempts; {
		e, err := l.extentOnce(v, all.End, limit, left, minOne && all.Bytes == 0)
		switch {
		case errors.Is(err, errMoved):
			moved++
			continue
		case err != nil && all.Bytes > 0:
			return all, nil // the next read from there returns the error
		case err != nil:
			return Extent{End: from}, err
		case e.Bytes == 0:
			return all, nil
		}
		all.Bytes, all.End, left = all.Bytes+e.Bytes, e.End, left-e.Bytes
		if left <= 0 {
			return all, nil
		}
	}
	if all.Bytes > 0 {
		return all, nil
	}
	return Extent{End: from}, fmt.Errorf("measure %s at %d: batches moved on every attempt", l.id, from)
}

func (l *Log) extentOnce(v *version, from, limit, maxBytes int64, minOne bool) (Extent, error) {
	if start, end := l.Start(), l.End(); from < start || from > end {
		return Extent{}, fmt.Errorf("measure %s at %d, log is %d to %d: %w", l.id, from, start, end, ErrOutOfRange)
	}
	if from >= limit {
		return Extent{End: from}, nil
	}
	segEnd := l.segEnd.Load()
	if from >= segEnd {
		return l.viewExtent(v, from, limit, maxBytes, minOne)
	}
	segs, err := l.segmentsAt(v, from)
	if err != nil {
		return Extent{}, err
	}
	i := segment.Find(segs, from)
	if i < 0 {
		return Extent{}, l.segmentError(segs, from, fmt.Errorf("no segment holds it: %w", ErrCorrupt))
	}
	for at := from; at < limit; i++ {
		if i == len(segs) {
			return l.extentOnce(v, at, limit, maxBytes, minOne)
		}
		e, err := l.segmentExtent(segs[i], at, min(limit, segEnd), maxBytes, minOne)
		if err == nil {
			return e, nil
		}
		if !errors.Is(err, errGap) {
			return Extent{}, l.segmentError(segs, from, err)
		}
		at = segs[i].End.Load()
	}
	return Extent{End: from}, nil
}

// viewExtent measures batches in the WAL. Finding the size of a carried batch requires reading the State that contains
// it, which is small.
func (l *Log) viewExtent(v *version, from, limit, maxBytes int64, minOne bool) (Extent, error) {
	e, carried, err := l.viewEntriesExtent(from, limit, maxBytes, minOne)
	if err != nil || !carried {
		return e, err
	}
	b, err := l.readOnce(v, nil, from, limit, int(maxBytes), minOne)
	if err != nil {
		return Extent{}, err
	}
	end, err := recordbatch.NextOffset(b, from)
	if err != nil {
		return Extent{}, fmt.Errorf("measure %s at %d: %w: %w", l.id, end, ErrCorrupt, err)
	}
	return Extent{Bytes: int64(len(b)), End: end}, nil
}

// viewEntriesExtent measures at most viewStep entries of the view. carried is set if the first one is carried in a
// State.
func (l *Log) viewEntriesExtent(from, limit, maxBytes int64, minOne bool) (e Extent, carried bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return Extent{}, false, err
	}
	if from < l.segEnd.Load() || from < l.start.Load() {
		return Extent{}, false, errMoved
	}
	e.End = from
	i := l.find(from)
	if i < len(l.view) && l.view[i].carried() {
		return e, true, nil
	}
	for n := 0; i < len(l.view) && n < viewStep; i, n = i+1, n+1 {
		v := &l.view[i]
		if v.gap() && v.last() < limit {
			continue
		}
		if v.carried() || v.last() >= limit || e.Bytes+v.size() > maxBytes && !(minOne && e.Bytes == 0) {
			break
		}
		e.Bytes += v.size()
		e.End = v.last() + 1
	}
	return e, false, nil
}

// segmentExtent measures within one segment.
func (l *Log) segmentExtent(s *segment.Segment, from, limit, maxBytes int64, minOne bool) (Extent, error) {
	limit, err := s.Readable(from, limit)
	if err != nil {
		return Extent{}, err
	}
	h, err := l.store.files.Open(s)
	if err != nil {
		return Extent{}, err
	}
	defer l.store.files.Release(h)
	first, pos, err := l.first(h, from)
	if err != nil {
		return Extent{}, err
	}
	none := Extent{End: from}
	if first.LastOffset() >= limit {
		return none, nil
	}
	if int64(first.Size()) > maxBytes {
		if !minOne {
			return none, nil
		}
		return Extent{Bytes: int64(first.Size()), End: first.LastOffset() + 1}, nil
	}
	bytes, end, err := h.Measure(pos, first.BaseOffset, min(pos+maxBytes, s.Size.Load()), limit)
	return Extent{Bytes: bytes, End: end}, err
}
