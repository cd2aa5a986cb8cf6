package segment

import (
	"math"
	"sync/atomic"
)

const hintBits = 6

// hints are positions at which recent reads of a segment began or ended. They let the next read from there skip the search,
// also if several consumers take turns. Each has the relative offset in its upper half and the position in its lower half;
// zero is true of every segment.
type hints [1 << hintBits]atomic.Uint64

func (h *hints) of(relative uint64) *atomic.Uint64 {
	return &h[relative*0x9e3779b97f4a7c15>>(64-hintBits)] // Fibonacci hashing, because offsets advance in regular steps
}

// Hint notes that the first batch that ends at or after offset begins at position, so that Locate finds it without a search.
func (s *Segment) Hint(offset, position int64) {
	relative := uint64(offset - s.Base)
	if relative > math.MaxUint32 {
		return
	}
	if s.hints.Load() == nil {
		s.hints.CompareAndSwap(nil, new(hints))
	}
	s.hints.Load().of(relative).Store(relative<<32 | uint64(position))
}

// hinted returns the position that was noted for an offset, if it is still known.
func (s *Segment) hinted(offset int64) (position int64, ok bool) {
	h, relative := s.hints.Load(), uint64(offset-s.Base)
	if h == nil {
		return 0, false
	}
	hint := h.of(relative).Load()
	return int64(uint32(hint)), hint>>32 == relative
}
