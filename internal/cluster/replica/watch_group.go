package replica

import (
	"sync"

	"github.com/chronik-io/chronik/internal/storage/partition"
)

// WatchGroup collects which of many replicas have changed. Its watches outlast a fetch, so a
// fetch session need not visit the partitions in which nothing happens. The zero value is empty.
//
// A change is whatever wakes a FetchWaiter, a move of the log start, a truncation or a reset.
type WatchGroup struct {
	mu      sync.Mutex // guards the rest, Watch.marked and Watch.next; last in the lock order
	changed *Watch     // list of the watches that TakeChanged has not returned yet
	waiter  *FetchWaiter
}

// Watch is the watch of one replica in a group. It is reported once, however often the replica
// changes.
type Watch struct {
	// Owner is for the caller: which of its partitions this is.
	Owner any

	group  *WatchGroup
	proxy  FetchWaiter // stands for the group's waiter in the replica's list
	link   fetchWatch
	moves  partition.MoveWatch
	marked bool
	next   *Watch
}

// Watch starts to watch a replica that has a log. It does not report earlier changes: check the
// replica afterwards. A replica that was dropped counts as changed, because a successor may
// replace it without another event.
func (g *WatchGroup) Watch(r *Replica, owner any) *Watch {
	w := &Watch{Owner: owner, group: g}
	w.proxy.proxyOf = w
	w.link = fetchWatch{w: &w.proxy, r: r}
	r.watch(&w.link)
	w.moves.Start(r.log, w)
	r.mu.Lock()
	dropped := r.dropped
	r.mu.Unlock()
	if dropped {
		w.proxy.wake()
	}
	return w
}

// Wake sets the waiter that is woken after each change from now on; nil for none.
func (g *WatchGroup) Wake(waiter *FetchWaiter) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiter = waiter
}

// TakeChanged calls fn for each watch whose replica has changed. That may include watches that
// were stopped after the change. fn may stop the watch.
func (g *WatchGroup) TakeChanged(fn func(*Watch)) {
	g.mu.Lock()
	w := g.changed
	g.changed = nil
	g.mu.Unlock()
	for w != nil {
		next := w.next
		w.next = nil // a watch joins the list only once, so nothing else writes this now
		fn(w)
		w = next
	}
}

// Stop ends the watch. Call it exactly once.
func (w *Watch) Stop() {
	r := w.link.r
	r.unwatch(&w.link)
	w.moves.Stop(r.log)
}

// LogMoved implements partition.MoveWatcher.
func (w *Watch) LogMoved() { w.proxy.wake() }

// mark records a change. It returns the waiter to wake, or nil.
func (w *Watch) mark() *FetchWaiter {
	g := w.group
	g.mu.Lock()
	defer g.mu.Unlock()
	if !w.marked {
		w.marked = true
		w.next = g.changed
		g.changed = w
	}
	return g.waiter
}

// wakeFetches notifies the fetches and sessions that watch the replica.
func (r *Replica) wakeFetches() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wakeLocked()
}
