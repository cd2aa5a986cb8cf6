package group

import (
	"container/heap"
	"time"
)

// timer calls fire once at a point in time. Postponing it does not move it in the heap, which makes heartbeats cheap; pop moves it when
// its old time has passed.
type timer struct {
	due  time.Time // when to fire
	at   time.Time // its key in the heap, never after due
	slot int       // its index in the heap plus one; 0 if not armed
	fire func()
}

func (t *timer) armed() bool { return t.slot != 0 }

// timers holds the armed timers of one machine.
type timers struct{ queue timerQueue }

// set arms x, or moves it if it is armed.
func (ts *timers) set(x *timer, due time.Time) {
	x.due = due
	switch {
	case x.slot == 0:
		x.at = due
		heap.Push(&ts.queue, x)
	case due.Before(x.at):
		x.at = due
		heap.Fix(&ts.queue, x.slot-1)
	}
}

// cancel disarms x.
func (ts *timers) cancel(x *timer) {
	if x.slot != 0 {
		heap.Remove(&ts.queue, x.slot-1)
	}
}

// next returns the earliest time at which pop may return a timer.
func (ts *timers) next() (at time.Time, ok bool) {
	if len(ts.queue) == 0 {
		return time.Time{}, false
	}
	return ts.queue[0].at, true
}

// pop disarms and returns a timer that is due at now, or returns nil.
func (ts *timers) pop(now time.Time) *timer {
	for len(ts.queue) > 0 && !ts.queue[0].at.After(now) {
		x := ts.queue[0]
		if x.due.After(now) {
			x.at = x.due
			heap.Fix(&ts.queue, 0)
			continue
		}
		heap.Pop(&ts.queue)
		return x
	}
	return nil
}

type timerQueue []*timer

func (q timerQueue) Len() int           { return len(q) }
func (q timerQueue) Less(i, j int) bool { return q[i].at.Before(q[j].at) }
func (q timerQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].slot, q[j].slot = i+1, j+1
}

// Push implements heap.Interface.
func (q *timerQueue) Push(x any) {
	t := x.(*timer)
	*q = append(*q, t)
	t.slot = len(*q)
}

// Pop removes and returns the last element.
func (q *timerQueue) Pop() any {
	last := len(*q) - 1
	t := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	t.slot = 0
	return t
}
