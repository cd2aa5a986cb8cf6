package statelog

import (
	"container/heap"
	"time"
)

// Timer calls Fire once at a point in time. Postponing it does not move it in the heap, which makes heartbeats cheap; Pop moves it when
// its old time has passed.
type Timer struct {
	Fire func()

	due  time.Time // when to fire
	at   time.Time // its key in the heap, never after due
	slot int       // its index in the heap plus one; 0 if not armed
}

// Armed reports whether the timer will fire.
func (t *Timer) Armed() bool { return t.slot != 0 }

// Due returns the time to which the timer was last set.
func (t *Timer) Due() time.Time { return t.due }

// Timers holds the armed timers of one machine.
type Timers struct{ queue timerQueue }

// Set arms x, or moves it if it is armed.
func (ts *Timers) Set(x *Timer, due time.Time) {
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

// Cancel disarms x.
func (ts *Timers) Cancel(x *Timer) {
	if x.slot != 0 {
		heap.Remove(&ts.queue, x.slot-1)
	}
}

// Next returns the earliest time at which Pop may return a timer.
func (ts *Timers) Next() (at time.Time, ok bool) {
	if len(ts.queue) == 0 {
		return time.Time{}, false
	}
	return ts.queue[0].at, true
}

// Pop disarms and returns a timer that is due at now, or returns nil.
func (ts *Timers) Pop(now time.Time) *Timer {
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

type timerQueue []*Timer

func (q timerQueue) Len() int           { return len(q) }
func (q timerQueue) Less(i, j int) bool { return q[i].at.Before(q[j].at) }
func (q timerQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].slot, q[j].slot = i+1, j+1
}

// Push implements heap.Interface.
func (q *timerQueue) Push(x any) {
	t := x.(*Timer)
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
