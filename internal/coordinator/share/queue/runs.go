package queue

// State is the state of a record, with Kafka's numbers.
type State int8

// The states of a record.
const (
	Available    State = 0
	Acquired     State = 1
	Acknowledged State = 2
	Archived     State = 4
)

func (s State) done() bool { return s == Acknowledged || s == Archived }

// Range is the offsets from First to Last, which have the same state and delivery count.
type Range struct {
	First, Last int64
	State       State
	Deliveries  int16
}

// run is a range of offsets in flight.
type run struct {
	first, last int64
	member      string // owner of the lock, if Acquired
	deadlineMs  int64  // end of the lock, if Acquired
	deliveries  int16
	state       State
	dirty       bool // belongs in the next write
}

func (r *run) size() int64 { return r.last - r.first + 1 }

// become returns r without a lock, in a state that must be stored.
func (r *run) become(s State) run {
	return run{first: r.first, last: r.last, deliveries: r.deliveries, state: s, dirty: true}
}

func (r *run) like(o *run) bool {
	return r.state == o.state && r.deliveries == o.deliveries && r.dirty == o.dirty &&
		r.deadlineMs == o.deadlineMs && r.member == o.member
}

// editor rewrites the runs of a partition in one pass, from low offsets to high ones. So a request
// costs the sum, not the product, of its ranges and the runs.
type editor struct {
	p    *Partition
	at   int64 // the first offset that is not in out
	rest []run // the old runs that end at or above at
	out  []run
}

func (p *Partition) edit() editor {
	return editor{p: p, at: p.start, rest: p.runs, out: p.spare[:0]}
}

// beyondEnd reports whether the editor has passed all offsets that were in flight.
func (e *editor) beyondEnd() bool { return len(e.rest) == 0 }

// peek returns the offsets of equal state from e.at on, up to last at most.
func (e *editor) peek(last int64) run {
	if e.beyondEnd() {
		return run{first: e.at, last: last}
	}
	r := e.rest[0]
	r.first, r.last = e.at, min(r.last, last)
	return r
}

// put replaces the offsets that peek returned, or the first of them.
func (e *editor) put(r run) {
	e.at = r.last + 1
	if len(e.rest) > 0 && e.rest[0].last < e.at {
		e.rest = e.rest[1:]
	}
	if r.dirty && r.state != Acquired {
		e.p.changed = true
	}
	if n := len(e.out); n > 0 && e.out[n-1].like(&r) {
		e.out[n-1].last = r.last
		return
	}
	e.out = append(e.out, r)
}

// skipTo leaves the offsets below offset as they are.
func (e *editor) skipTo(offset int64) {
	for e.at < offset {
		e.put(e.peek(offset - 1))
	}
}

// finish makes the edit take effect, and moves the start offset past done records (Q7).
func (e *editor) finish() {
	p := e.p
	e.skipTo(p.End())
	done := 0
	for done < len(e.out) && e.out[done].state.done() {
		p.start = e.out[done].last + 1
		done++
	}
	if done > 0 {
		p.changed = true
		e.out = e.out[:copy(e.out, e.out[done:])]
	}
	p.runs, p.spare = e.out, p.runs
}
