package runner

import (
	"container/list"
	"time"
)

// workingSet has the partitions that will propose a head, in the order in which they began. The
// sender asks for the latest one every few milliseconds, which must not visit all of them. The zero
// value is empty.
type workingSet struct {
	began    list.List // of time.Time, ascending
	elements map[*entry]*list.Element
}

func (w *workingSet) has(e *entry) bool { return w.elements[e] != nil }

// begin adds a partition, or replaces its time. now must not be before that of an earlier call.
func (w *workingSet) begin(e *entry, now time.Time) {
	w.end(e)
	if w.elements == nil {
		w.elements = map[*entry]*list.Element{}
	}
	w.elements[e] = w.began.PushBack(now)
}

func (w *workingSet) end(e *entry) {
	if element := w.elements[e]; element != nil {
		w.began.Remove(element)
		delete(w.elements, e)
	}
}

// latest returns when the last of the partitions began. ok is false if there is none.
func (w *workingSet) latest() (since time.Time, ok bool) {
	last := w.began.Back()
	if last == nil {
		return time.Time{}, false
	}
	return last.Value.(time.Time), true
}
