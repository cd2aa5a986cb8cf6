// Package events is the queue in which a simulation keeps what will happen. Events leave it in the order of their times, and those of one
// time in the order in which they were added, so a seed determines the whole run. The clock belongs to the simulation.
//
// Concurrency: a queue belongs to one goroutine.
package events

// Queue holds events whose times are of type T. The zero value is empty.
type Queue[T ~int64] struct {
	heap  []event[T] // container/heap would allocate for each event
	added int
}

type event[T ~int64] struct {
	at     T
	number int
	do     func()
}

func (e *event[T]) before(other *event[T]) bool {
	return e.at < other.at || e.at == other.at && e.number < other.number
}

// Add schedules do for a time.
func (q *Queue[T]) Add(at T, do func()) {
	q.added++
	q.heap = append(q.heap, event[T]{at, q.added, do})
	for h, i := q.heap, len(q.heap)-1; i > 0 && h[i].before(&h[(i-1)/2]); i = (i - 1) / 2 {
		h[i], h[(i-1)/2] = h[(i-1)/2], h[i]
	}
}

// Added returns how many events were ever added.
func (q *Queue[T]) Added() int { return q.added }

// Due returns the time of the next event and true, or limit and false if there is none until then.
func (q *Queue[T]) Due(limit T) (T, bool) {
	if len(q.heap) == 0 || q.heap[0].at > limit {
		return limit, false
	}
	return q.heap[0].at, true
}

// Pop removes the next event, which must exist.
func (q *Queue[T]) Pop() (at T, do func()) {
	h, n := q.heap, len(q.heap)-1
	next := h[0]
	h[0], q.heap = h[n], h[:n]
	for i, child := 0, 1; child < n; i, child = child, 2*child+1 {
		if child+1 < n && h[child+1].before(&h[child]) {
			child++
		}
		if !h[child].before(&h[i]) {
			break
		}
		h[i], h[child] = h[child], h[i]
	}
	return next.at, next.do
}
