package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sort"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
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
	i := segmentOf(segs, from)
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
		at = segs[i].end.Load()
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

// segmentExtent measures within one segment. It uses the index up to the last entry within the bounds, then walks the
// batches.
func (l *Log) segmentExtent(s *segment, from, limit, maxBytes int64, minOne bool) (Extent, error) {
	h, err := l.store.files.open(s)
	if err != nil {
		return Extent{}, err
	}
	defer l.store.files.release(h)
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
	stop := min(pos+maxBytes, s.size.Load())
	if at, base := h.lookupBefore(stop, limit); at > pos {
		if e, err := h.measure(pos, at, base, stop, limit); err == nil {
			return e, nil
		}
		// The index is wrong. Continue without it.
	}
	return h.measure(pos, pos, first.BaseOffset, stop, limit)
}

// measure walks the batches from position at, where a batch with offset base begins, up to stop and limit. The bytes
// from pos to at are known to be complete batches.
func (h *segmentFiles) measure(pos, at, base, stop, limit int64) (Extent, error) {
	e := Extent{Bytes: at - pos, End: base}
	seen := false
	err := h.scanBy(walkBlock, at, h.seg.size.Load(), func(hdr *recordbatch.Header, p int64) bool {
		if !seen && hdr.BaseOffset != base {
			return false
		}
		seen = true
		if hdr.LastOffset() >= limit || p+int64(hdr.Size()) > stop {
			return false
		}
		e.Bytes += int64(hdr.Size())
		e.End = hdr.LastOffset() + 1
		return true
	})
	switch {
	case err == nil && !seen && at < h.seg.size.Load():
		return Extent{}, fmt.Errorf("measure segment %s at position %d: %w", h.seg.path, at, ErrCorrupt)
	case err != nil && (!seen || e.Bytes == 0):
		return Extent{}, err
	}
	return e, nil // the batches before the damage are good; the next read reports it
}

// lookupBefore returns the last batch in the index that begins at or before position stop and at or below offset limit.
// It returns -1, -1 if there is none or the index cannot be read. The caller must compare the entry with the segment.
func (h *segmentFiles) lookupBefore(stop, limit int64) (position, base int64) {
	var buf [indexEntry]byte
	failed, size := false, h.seg.size.Load()
	read := func(i int) (offset, position int64) {
		if _, err := h.index.ReadAt(buf[:], int64(i)*indexEntry); err != nil {
			failed = true
		}
		return h.seg.base + int64(binary.BigEndian.Uint32(buf[:])), int64(binary.BigEndian.Uint32(buf[4:]))
	}
	i := sort.Search(int(h.seg.entries.Load()), func(i int) bool {
		offset, position := read(i)
		return failed || position > stop || position >= size || offset > limit
	})
	if failed || i == 0 {
		return -1, -1
	}
	base, position = read(i - 1)
	if failed || position > stop || position >= size || base > limit { // a repair may have replaced the entry
		return -1, -1
	}
	return position, base
}
