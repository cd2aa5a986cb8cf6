package state

import (
	"math"

	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
)

func done(r queue.Range) bool { return r.State == queue.Acknowledged || r.State == queue.Archived }

// merged returns the state after a write (D7, D8, D10).
func (s State) merged(start int64, ranges []queue.Range) State {
	s.Start = max(s.Start, start)
	s.Ranges = mergeRanges(s.Start, s.Ranges, ranges)
	s.Completed = countDone(s.Ranges)
	return s
}

// mergeRanges returns new ranges that give each offset from start on its later state. Equal neighbours are joined.
func mergeRanges(start int64, stored, written []queue.Range) []queue.Range {
	var out []queue.Range
	for at := max(start, 0); ; {
		old, update := rangeAt(&stored, at), rangeAt(&written, at)
		if len(stored)+len(written) == 0 {
			return out
		}
		r := later(old, update)
		r.First, r.Last = at, min(old.Last, update.Last)
		at = r.Last + 1
		switch n := len(out) - 1; {
		case r.State == queue.Available && r.Deliveries == 0:
		case n >= 0 && out[n].Last+1 == r.First && out[n].State == r.State && out[n].Deliveries == r.Deliveries:
			out[n].Last = r.Last
		default:
			out = append(out, r)
		}
	}
}

// rangeAt drops the ranges below an offset, and returns the one that contains it, or else the gap up to the next one.
func rangeAt(ranges *[]queue.Range, offset int64) queue.Range {
	for ; len(*ranges) > 0; *ranges = (*ranges)[1:] {
		if r := (*ranges)[0]; r.First > offset {
			return queue.Range{Last: r.First - 1}
		} else if r.Last >= offset {
			return r
		}
	}
	return queue.Range{Last: math.MaxInt64}
}

// later returns the one of two states of an offset that has happened later (D8).
func later(stored, written queue.Range) queue.Range {
	if done(stored) {
		return stored
	}
	if done(written) || written.Deliveries > stored.Deliveries {
		return written
	}
	return stored
}

func countDone(ranges []queue.Range) int32 {
	var n int64
	for _, r := range ranges {
		if done(r) {
			n += r.Last - r.First + 1
		}
	}
	return int32(min(n, math.MaxInt32))
}
