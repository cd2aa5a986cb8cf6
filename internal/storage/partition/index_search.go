package partition

import (
	"errors"
	"fmt"
	"sort"
)

// lookupOffset returns the position of a batch at or before offset.
func (h *segmentFiles) lookupOffset(offset int64) (int64, error) {
	return h.lookup(false, func(e indexed) bool { return e.offset > offset })
}

// lookupTime returns a position before which all batches are older than ts. A scan from there finds the first batch
// with a timestamp >= ts, if the segment has one.
func (h *segmentFiles) lookupTime(ts int64) (int64, error) {
	return h.lookup(true, func(e indexed) bool { return e.maxTs >= ts })
}

// lookup is search, and repairs the indexes if that meets a wrong entry.
func (h *segmentFiles) lookup(timed bool, beyond func(indexed) bool) (int64, error) {
	position, wrong := h.search(timed, beyond)
	if wrong < 0 {
		return position, nil
	}
	s := h.seg
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.growing || s.unindexable {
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
		return 0, fmt.Errorf("repair indexes of %s: %w: %w", s.path, ErrCorrupt, err)
	}
	position, _ = h.search(timed, beyond)
	return position, nil
}

// search returns the position of a confirmed entry that is not beyond the target, or 0. With intact indexes it is the last
// such entry. wrong is the first entry that could not be confirmed, or -1. beyond gets timestamps only if timed.
func (h *segmentFiles) search(timed bool, beyond func(indexed) bool) (position int64, wrong int) {
	size, n := h.seg.size.Load(), int(h.seg.entries.Load())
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
