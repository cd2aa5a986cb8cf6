package queue

import "math"

// Ticket numbers the writes of a partition from 1 on. Ticket 0 needs no write.
type Ticket uint64

// Write is what the share coordinator must merge into the stored state.
type Write struct {
	Start  int64
	Ranges []Range // in order, at or above Start, never Acquired
	Done   int32   // done offsets at or above Start: Kafka's DeliveryCompleteCount
}

// Outcome is the result of a write.
type Outcome int8

// The outcomes of a write.
const (
	Unknown Outcome = iota // it failed or timed out, and may still take effect
	Written                // it is durable
	Fenced                 // there is a later leader, or the state was reset or deleted
)

// Pending returns the ticket that covers all changes so far.
func (p *Partition) Pending() Ticket {
	if p.changed {
		return p.taken + 1
	}
	return p.taken
}

// Stored reports whether the changes of a ticket are durable.
func (p *Partition) Stored(t Ticket) bool { return t <= p.stored }

// Fenced reports whether the partition has ended (Q17). A ticket that is not stored then never
// will be.
func (p *Partition) Fenced() bool { return p.fenced }

// TakeWrite returns the next write, unless one is in flight or nothing has changed (Q15). The
// caller must report its outcome to Finish.
func (p *Partition) TakeWrite() (Write, bool) {
	if !p.changed || p.writing || p.fenced {
		return Write{}, false
	}
	w := Write{Start: p.start, Done: int32(min(p.Count().Done, math.MaxInt32))}
	for i := range p.runs {
		r := &p.runs[i]
		if !r.dirty {
			continue
		}
		r.dirty = false
		s := Range{First: r.first, Last: r.last, State: r.state, Deliveries: r.deliveries}
		if s.State == Acquired { // store the deliveries that have ended
			s.State, s.Deliveries = Available, s.Deliveries-1
		}
		if s.State != Available || s.Deliveries > 0 {
			w.Ranges = append(w.Ranges, s)
		}
	}
	p.changed, p.writing = false, true
	p.taken++
	return w, true
}

// Finish records the outcome of the write in flight. After Unknown, the caller should wait a moment
// before it takes the next write. It may call Finish with Fenced at any time (Q20).
func (p *Partition) Finish(o Outcome) {
	p.writing = false
	switch {
	case o == Fenced || p.fenced:
		p.fenced, p.runs, p.spare = true, nil, nil
	case o == Written:
		p.stored, p.paused = p.taken, false
	default: // Q16
		for i := range p.runs {
			p.runs[i].dirty = true
		}
		p.changed, p.paused = true, true
	}
}
