package replica

import (
	"context"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// DeleteHold delays DeleteRecords and the log starts of mirrors on this node during a backup (step 1 of S16).
type DeleteHold struct {
	set *Set

	mu       sync.Mutex // guards the rest; a leaf
	delays   *core.Delays[partition.ID]
	closed   bool
	released chan struct{} // closed by the next Release or Close; nil if no deletion waits
}

// HoldDeletes begins to delay deletions in all partitions, including those that this node leads only later. Each partition waits for at
// most patience. An earlier hold is closed.
func (s *Set) HoldDeletes(patience time.Duration) *DeleteHold {
	h := &DeleteHold{set: s, delays: core.NewDelays[partition.ID](patience.Milliseconds())}
	if old := s.hold.Swap(h); old != nil {
		old.Close()
	}
	return h
}

// Release ends the delay of a partition, and reports whether a deletion went ahead before.
func (h *DeleteHold) Release(id partition.ID) (wentAhead bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.wake()
	return h.delays.Release(id)
}

// WentAhead returns the partitions in which a deletion went ahead before their release, whether or not this node still leads them.
func (h *DeleteHold) WentAhead() []partition.ID {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.delays.WentAhead()
}

// Close ends all delays. Later deletions are not recorded.
func (h *DeleteHold) Close() {
	h.set.hold.CompareAndSwap(h, nil)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	h.wake()
}

// wake makes the waiting deletions ask again. mu is held.
func (h *DeleteHold) wake() {
	if h.released != nil {
		close(h.released)
		h.released = nil
	}
}

// delay returns for how long a deletion waits, unless released is closed earlier; 0 if it goes ahead now. h may be nil.
func (h *DeleteHold) delay(id partition.ID) (wait time.Duration, released <-chan struct{}) {
	if h == nil {
		return 0, nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return 0, nil
	}
	if h.released == nil {
		h.released = make(chan struct{})
	}
	return time.Duration(h.delays.Wait(id, h.set.since())) * time.Millisecond, h.released
}

// passes reports whether a deletion goes ahead now. h may be nil.
func (h *DeleteHold) passes(id partition.ID) bool {
	wait, _ := h.delay(id)
	return wait == 0
}

// await waits until a deletion goes ahead. It returns ErrTimeout if ctx ends first. h may be nil.
func (h *DeleteHold) await(ctx context.Context, id partition.ID) error {
	for {
		wait, released := h.delay(id)
		if wait == 0 {
			return nil
		}
		if pause.OrWake(ctx, wait, released) != nil {
			return ErrTimeout
		}
	}
}
