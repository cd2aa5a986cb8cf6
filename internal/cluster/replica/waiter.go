package replica

import (
	"sync"
)

// Waiter waits for a record to be committed. The caller embeds it in its per-request state, so that waiting
// allocates nothing. The replica owns it from Await until Done is called.
type Waiter struct {
	// Done receives the outcome: nil if the record is committed. It must not block, and may be called before
	// Await returns.
	Done Done
	// Index is for the caller: which of its partitions this is.
	Index int
	// InCommit is set when Done is called on the WAL's completion goroutine. partition.Store.OnNotified is then
	// called after all waiters of the commit.
	InCommit bool

	end        int64 // committed when the high watermark reaches it
	deadlineMs int64 // Unix milliseconds
	prev, next *Waiter
}

// Done is called at the end of a wait. It is an interface and not a function, because a bound method would be
// allocated each time.
type Done interface {
	Committed(w *Waiter, err error)
}

// DoneFunc is a function that implements Done.
type DoneFunc func(w *Waiter, err error)

// Committed calls f.
func (f DoneFunc) Committed(w *Waiter, err error) { f(w, err) }

// waitQueue contains waiters in ascending order of their ends.
type waitQueue struct {
	first, last *Waiter
}

// add inserts w in order. Appends are nearly in order, so the search starts at the end.
func (q *waitQueue) add(w *Waiter) {
	after := q.last
	for after != nil && after.end > w.end {
		after = after.prev
	}
	w.prev = after
	if after == nil {
		w.next, q.first = q.first, w
	} else {
		w.next, after.next = after.next, w
	}
	if w.next == nil {
		q.last = w
	} else {
		w.next.prev = w
	}
}

// takeUpTo removes the waiters whose end is reached and returns them as a list linked by next.
func (q *waitQueue) takeUpTo(end int64) *Waiter {
	head := q.first
	if head == nil || head.end > end {
		return nil
	}
	w := head
	for w.next != nil && w.next.end <= end {
		w = w.next
	}
	q.first = w.next
	if q.first == nil {
		q.last = nil
	} else {
		q.first.prev = nil
	}
	w.next = nil
	return head
}

// takeAll removes and returns all waiters.
func (q *waitQueue) takeAll() *Waiter {
	head := q.first
	*q = waitQueue{}
	return head
}

// takeExpired removes and returns the waiters whose deadline has passed.
func (q *waitQueue) takeExpired(nowMs int64) *Waiter {
	var head, tail *Waiter
	for w := q.first; w != nil; {
		next := w.next
		if w.deadlineMs <= nowMs {
			q.unlink(w)
			w.next = nil
			if tail == nil {
				head = w
			} else {
				tail.next = w
			}
			tail = w
		}
		w = next
	}
	return head
}

func (q *waitQueue) unlink(w *Waiter) {
	if w.prev == nil {
		q.first = w.next
	} else {
		w.prev.next = w.next
	}
	if w.next == nil {
		q.last = w.prev
	} else {
		w.next.prev = w.prev
	}
}

// finish calls the waiters of a list. The owner of a waiter may reuse it as soon as it is called.
func finish(w *Waiter, err error) { finishIn(w, err, false) }

func finishIn(w *Waiter, err error, inCommit bool) {
	for w != nil {
		next := w.next
		w.prev, w.next, w.InCommit = nil, nil, inCommit
		w.Done.Committed(w, err)
		w = next
	}
}

// FetchWaiter is woken when one of its partitions may have something new: data below the high watermark,
// another role, or the end of the partition. A waiter serves one fetch at a time.
type FetchWaiter struct {
	// C receives a token after an event; its capacity is 1.
	C       chan struct{}
	notify  func() // replaces C if it is set
	watches []fetchWatch
	queued  bool   // in commitWakes.waiters; guarded by its mu
	proxyOf *Watch // if it is set, an event marks that watch and wakes the waiter of its group
}

// fetchWatch is one partition that a waiter watches, linked into the replica's list.
type fetchWatch struct {
	w          *FetchWaiter
	r          *Replica
	prev, next *fetchWatch
}

// NewFetchWaiter returns a waiter that watches nothing.
func NewFetchWaiter() *FetchWaiter { return &FetchWaiter{C: make(chan struct{}, 1)} }

// NewFetchNotifier returns a waiter that calls notify instead of sending a token. notify runs under this
// package's locks, so it must neither block nor call this package. It may still be called after Stop.
func NewFetchNotifier(notify func()) *FetchWaiter { return &FetchWaiter{notify: notify} }

// Watch starts to watch replicas and skips nil ones. It does not report earlier events: check the replicas
// after Watch and before waiting on C.
func (w *FetchWaiter) Watch(replicas []*Replica) {
	if cap(w.watches) < len(replicas) {
		w.watches = make([]fetchWatch, 0, len(replicas))
	}
	w.watches = w.watches[:0]
	for _, r := range replicas {
		if r == nil {
			continue
		}
		w.watches = append(w.watches, fetchWatch{w: w, r: r})
		r.watch(&w.watches[len(w.watches)-1])
	}
}

// Stop ends the watch and removes a remaining token.
func (w *FetchWaiter) Stop() {
	for i := range w.watches {
		w.watches[i].r.unwatch(&w.watches[i])
	}
	clear(w.watches)
	w.watches = w.watches[:0]
	select {
	case <-w.C:
	default:
	}
}

// target records an event, and returns the waiter to wake for it, or nil.
func (w *FetchWaiter) target() *FetchWaiter {
	if w.proxyOf != nil {
		return w.proxyOf.mark()
	}
	return w
}

func (w *FetchWaiter) wake() {
	w = w.target()
	if w == nil {
		return
	}
	if w.notify != nil {
		w.notify()
		return
	}
	select {
	case w.C <- struct{}{}:
	default:
	}
}

// commitWakes contains the fetches to wake when all partitions of a commit have advanced, so that a fetch of
// many partitions is woken once and finds everything.
type commitWakes struct {
	mu      sync.Mutex // guards waiters; after Replica.mu in the lock order
	waiters []*FetchWaiter
}

func (c *commitWakes) add(w *FetchWaiter) {
	w = w.target() // now: a producer may get its answer, and fetch, before the flush
	if w == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !w.queued {
		w.queued = true
		c.waiters = append(c.waiters, w)
	}
}

func (c *commitWakes) flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, w := range c.waiters {
		w.queued = false
		w.wake()
		c.waiters[i] = nil
	}
	c.waiters = c.waiters[:0]
}

// OnCommitted sets the function that is called after each commit of the WAL and each ack of a follower, when
// all their waiters have been called. It allows the responses that they caused to be sent together. It must
// not block for long, and may be called by several goroutines at once.
func (s *Set) OnCommitted(fn func()) { s.notified.Store(&fn) }

// committed is called when all waiters of a commit, or of an ack, have been called.
func (s *Set) committed() {
	s.wakes.flush()
	if fn := s.notified.Load(); fn != nil {
		(*fn)()
	}
}
