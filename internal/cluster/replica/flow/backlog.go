package flow

import "slices"

const (
	// SmallBacklog is the most that a partition may have to send, in bytes, to be sent at once although
	// the stream is full.
	SmallBacklog = 32 << 10
	// turnOfOldest prevents starvation: one in this many turns goes to the partition that has waited longest.
	turnOfOldest = 4
)

// StreamRoom returns how many more bytes a sender may put in flight, which may be negative. The limit is
// about that of admission, so it applies mostly to what admission does not see: a follower that returns or
// catches up, the records of mirrors, and the pieces of a large batch.
func StreamRoom(w *Window, shared bool) int64 {
	return w.Limit(shared) + minLightAllowance - w.InFlight()
}

// Backlog holds the partitions that wait for room on a stream, and serves the one with the least to send
// first. P identifies a partition. The zero value is empty.
type Backlog[P any] struct {
	waiting []backlogItem[P] // in the order of arrival; bound: the partitions on the stream
	turns   int
}

type backlogItem[P any] struct {
	partition P
	bytes     int64
}

// Len returns the number of waiting partitions.
func (b *Backlog[P]) Len() int { return len(b.waiting) }

// Add adds a partition that has so many bytes to send.
func (b *Backlog[P]) Add(partition P, bytes int64) {
	b.waiting = append(b.waiting, backlogItem[P]{partition, bytes})
}

// Next removes and returns the partition whose turn it is. The backlog must not be empty.
func (b *Backlog[P]) Next() P {
	next := 0
	b.turns++
	if b.turns%turnOfOldest != 0 {
		for i := range b.waiting {
			if b.waiting[i].bytes < b.waiting[next].bytes {
				next = i
			}
		}
	}
	partition := b.waiting[next].partition
	b.waiting = slices.Delete(b.waiting, next, next+1)
	return partition
}
