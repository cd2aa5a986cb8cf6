package kafkaserver

import (
	"context"
	"slices"
	"sync"
)

// byteBudget bounds the bytes held by all connections together. The fast path holds the mutex only briefly.
//
// The oldest and the newest waiter are served in turn. So no waiter starves, and a new request does not wait behind a long queue of
// requests whose clients may have disconnected. See reclaim.go for how memory is freed for waiters.
type byteBudget struct {
	limit int64

	mu      sync.Mutex // guards the rest
	used    int64
	pinned  int64          // the part of used that waiters hold, and so cannot return
	newest  bool           // serve the newest waiter next, not the oldest
	waiters []budgetWaiter // oldest first; bounded by the number of connections
}

type budgetWaiter struct {
	n, held int64
	ready   chan struct{}
}

// newBudget returns a budget of limit bytes.
func newBudget(limit int64) *byteBudget { return &byteBudget{limit: limit} }

// try takes n bytes if they are free and there are no waiters. It reports whether it took them.
func (b *byteBudget) try(n int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiters) > 0 || b.used+n > b.limit && b.used > 0 {
		return false
	}
	b.used += n
	return true
}

// take waits until n bytes are free. A request for more than the limit is granted only when the budget is otherwise unused.
func (b *byteBudget) take(ctx context.Context, n int64) error { return b.takeMore(ctx, n, 0) }

// takeMore is take for a caller that holds some bytes of the budget while it waits. If waiters hold all that is in use, one of them is served
// even over the limit: otherwise they would wait for each other, or one for itself.
func (b *byteBudget) takeMore(ctx context.Context, n, held int64) error {
	if b.try(n) {
		return nil
	}
	w := budgetWaiter{n: n, held: held, ready: make(chan struct{})}
	b.mu.Lock()
	b.waiters = append(b.waiters, w)
	b.pinned += held
	b.wakeLocked()
	b.mu.Unlock()
	select {
	case <-w.ready:
		return nil
	case <-ctx.Done():
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range b.waiters {
		if b.waiters[i].ready == w.ready {
			b.waiters = slices.Delete(b.waiters, i, i+1)
			b.pinned -= held
			b.wakeLocked()
			return ctx.Err()
		}
	}
	// The bytes were granted concurrently with the cancellation: return them.
	b.used -= n
	b.wakeLocked()
	return ctx.Err()
}

// force takes n bytes immediately, even over the limit, for memory that is already allocated. Waiters wait until usage is below the limit.
func (b *byteBudget) force(n int64) {
	b.mu.Lock()
	b.used += n
	b.mu.Unlock()
}

// give returns n bytes.
func (b *byteBudget) give(n int64) {
	b.mu.Lock()
	b.used -= n
	if len(b.waiters) > 0 {
		b.wakeLocked()
	}
	b.mu.Unlock()
}

func (b *byteBudget) wakeLocked() {
	for len(b.waiters) > 0 {
		i := 0
		if b.newest {
			i = len(b.waiters) - 1
		}
		w := b.waiters[i]
		if b.used+w.n > b.limit && b.used > b.pinned {
			return
		}
		b.used += w.n
		b.pinned -= w.held
		b.newest = !b.newest
		b.waiters = slices.Delete(b.waiters, i, i+1)
		close(w.ready)
	}
}

// shortage returns how many bytes must be freed to serve all waiters within the limit, or 0.
func (b *byteBudget) shortage() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	missing := b.used - b.limit
	for i := range b.waiters {
		missing += b.waiters[i].n
	}
	return max(missing, 0)
}

// hasRoom reports whether enough is free to retain buffers that are not needed now.
func (b *byteBudget) hasRoom() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.waiters) == 0 && b.used <= b.limit/2
}

// contended reports whether there are waiters.
func (b *byteBudget) contended() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.waiters) > 0
}

// inUse returns the bytes in use, for metrics and tests.
func (b *byteBudget) inUse() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}
