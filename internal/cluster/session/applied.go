package session

import (
	"context"
	"slices"
	"sync"
	"time"
)

// ShownWithin bounds how long a response waits until brokers have applied the change that it reports. A slower broker
// is skipped until it has caught up.
const ShownWithin = 100 * time.Millisecond

// applied tracks the metadata offset that each broker has applied, as reported by the brokers.
type applied struct {
	mu      sync.Mutex // guards the rest
	offsets map[int32]int64
	lagging map[int32]lag
	wanted  int64     // the largest offset that a request has waited for
	waiters []*waiter // bound: admin requests in progress
}

// waiter is a request that waits until brokers have applied an offset. It is woken once, when they have: with
// many requests in progress, waking all of them for every report costs more than the requests.
type waiter struct {
	brokers []int32
	offset  int64
	shown   chan struct{} // closed when they have
}

// lag tracks a slow broker. The broker has caught up once it applies the largest awaited offset shortly after that offset was requested.
type lag struct {
	offset int64
	since  time.Time
}

func newApplied() *applied {
	return &applied{offsets: map[int32]int64{}, lagging: map[int32]lag{}}
}

// report records the offset that a broker has applied. The map is bounded by the number of registered
// brokers.
func (a *applied) report(broker int32, offset int64, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if offset <= a.offsets[broker] {
		return
	}
	a.offsets[broker] = offset
	if l, ok := a.lagging[broker]; ok && offset >= l.offset {
		if offset >= a.wanted || now.Sub(l.since) <= ShownWithin {
			delete(a.lagging, broker)
		} else {
			a.lagging[broker] = lag{a.wanted, now}
		}
	}
	a.wake()
}

// reset removes a broker's state, because a new incarnation starts with its own image.
func (a *applied) reset(broker int32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.offsets, broker)
	delete(a.lagging, broker)
}

// await returns when all the brokers, except lagging ones, have applied the offset, at the latest after
// ShownWithin.
func (a *applied) await(ctx context.Context, brokers []int32, offset int64) {
	w := a.enter(brokers, offset)
	if w == nil {
		return
	}
	timer := time.NewTimer(ShownWithin)
	defer timer.Stop()
	select {
	case <-w.shown:
	case <-ctx.Done():
		a.leave(w, false)
	case <-timer.C:
		a.leave(w, true)
	}
}

// enter adds a waiter. It returns nil if there is nothing to wait for.
func (a *applied) enter(brokers []int32, offset int64) *waiter {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.wanted = max(a.wanted, offset)
	w := &waiter{brokers: brokers, offset: offset}
	if a.shows(w) {
		return nil
	}
	w.shown = make(chan struct{})
	a.waiters = append(a.waiters, w)
	return w
}

// leave ends a wait. If it timed out, the brokers that it waited for are marked as slow.
func (a *applied) leave(w *waiter, late bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	i := slices.Index(a.waiters, w)
	if i < 0 {
		return // it has ended already
	}
	a.waiters = slices.Delete(a.waiters, i, i+1)
	if late {
		a.slow(w)
	}
}

// shows reports whether all brokers that are not lagging have applied the waiter's offset.
func (a *applied) shows(w *waiter) bool {
	for _, id := range w.brokers {
		if _, lags := a.lagging[id]; !lags && a.offsets[id] < w.offset {
			return false
		}
	}
	return true
}

// slow marks brokers that did not apply an offset in time, and ends the waits that depended only on them.
func (a *applied) slow(w *waiter) {
	for _, id := range w.brokers {
		if _, lags := a.lagging[id]; !lags && a.offsets[id] < w.offset {
			a.lagging[id] = lag{a.wanted, time.Now()}
		}
	}
	a.wake()
}

// wake ends completed waits without waking the others.
func (a *applied) wake() {
	a.waiters = slices.DeleteFunc(a.waiters, func(w *waiter) bool {
		if !a.shows(w) {
			return false
		}
		close(w.shown)
		return true
	})
}
