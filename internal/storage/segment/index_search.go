package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sort"
)

// LookupOffset returns the position of a batch at or before offset.
func (h *Files) LookupOffset(offset int64) (int64, error) {
	return h.lookup(false, func(e indexed) bool { return e.offset > offset })
}

// LookupTime returns a position before which all batches are older than ts. A scan from there finds the first batch
// with a timestamp >= ts, if the segment has one.
func (h *Files) LookupTime(ts int64) (int64, error) {
	return h.lookup(true, func(e indexed) bool { return e.maxTs >= ts })
}

// lookup is search, and repairs the indexes if that meets a wrong entry.
func (h *Files) lookup(timed bool, beyond func(indexed) bool) (int64, error) {
	position, wrong := h.search(timed, beyond)
	if wrong < 0 {
		return position, nil
	}
	s := h.Seg
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.growing || s.unindexable || len(s.Flaws()) > 0 {
		return position, nil
	}
	if position, wrong = h.search(timed, beyond); wrong < 0 { // repaired or published in the meantime
		return position, nil
	}
	switch err := h.rebuild(max(wrong-1, 0)); { // the entry before it may be the one at fault
	case errors.Is(err, ErrCorrupt): // the caller's scan reports the damage if it is in its way
		s.unindexable = true
		return position, nil
	case err != nil:
		return 0, fmt.Errorf("repair indexes of %s: %w", s.Path, unreadable(err))
	}
	position, _ = h.search(timed, beyond)
	return position, nil
}

// search returns the position of a confirmed entry that is not beyond the target, or 0. With intact indexes it is the last
// such entry. wrong is the first entry that could not be confirmed, or -1. beyond gets timestamps only if timed.
func (h *Files) search(timed bool, beyond func(indexed) bool) (position int64, wrong int) {
	size, n := h.Seg.Size.Load(), int(h.Seg.entries.Load())
	next := sort.Search(n, func(i int) bool {
		e, ok := h.entry(i, timed)
		return !ok || e.position >= size || beyond(e)
	})
	wrong = -1
	if next < n { // if this one is wrong, the search may have ended far too early
		if _, ok := h.confirm(next, size, timed); !ok {
			wrong = next
		}
	}
	for back := 1; back <= next; back *= 2 {
		if e, ok := h.confirm(next-back, size, timed); ok && !beyond(e) {
			return e.position, wrong
		}
		wrong = next - back
	}
	return 0, wrong
}

// lookupBefore returns the last batch in the index that begins at or before position stop and at or below offset limit.
// It returns -1, -1 if there is none or the index cannot be read. The caller must compare the entry with the segment.
func (h *Files) lookupBefore(stop, limit int64) (position, base int64) {
	var buf [IndexEntry]byte
	failed, size := false, h.Seg.Size.Load()
	read := func(i int) (offset, position int64) {
		if _, err := h.index.ReadAt(buf[:], int64(i)*IndexEntry); err != nil {
			failed = true
		}
		return h.Seg.Base + int64(binary.BigEndian.Uint32(buf[:])), int64(binary.BigEndian.Uint32(buf[4:]))
	}
	i := sort.Search(int(h.Seg.entries.Load()), func(i int) bool {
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
