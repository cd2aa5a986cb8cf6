package ordering

import (
	"cmp"
	"slices"
)

// Bounds of a Sender.
const (
	// MaxBatches bounds the batches in flight.
	MaxBatches = 4
	// MaxBatchChanges and MaxBatchBytes bound one batch. A larger change is a batch of its own.
	MaxBatchChanges = 128
	MaxBatchBytes   = 64 << 10
)

// Outcome is what the sender knows about a change.
type Outcome uint8

// The outcomes.
const (
	Open     Outcome = iota // the change has not ended
	Answered                // the controller has executed it, whatever the result
	NotDone                 // it had no effect and never will have
	Unknown                 // it may have had an effect, or may still have one
)

// Source is a client connection, whose changes keep their order. The zero value is ready to use.
type Source struct {
	passed uint64 // the number of its last change that may have been executed
}

// Change is one request of a client.
type Change struct {
	Source *Source
	Bytes  int
	// ReadOnly changes have no effect, so they are sent again if an answer is lost.
	ReadOnly bool
	// Value belongs to the caller.
	Value any

	number  uint64
	sent    bool // it is in a batch in flight
	outcome Outcome
}

// Outcome returns how the change has ended.
func (c *Change) Outcome() Outcome { return c.outcome }

// Batch is the changes of one call to the controller.
type Batch struct {
	Ticket  Ticket
	Number  uint64 // from 0 for each fence
	Changes []*Change
}

// Sender orders the changes that one node sends to the controller. The zero value is ready to use. The caller bounds the open changes.
//
// A run is a sequence of batches with the same ticket. It ends at the first irregularity.
type Sender struct {
	added   uint64
	fence   uint64
	waiting []*Change // by number
	refused []*Change // wait for the end of the run

	run      Ticket
	numbered uint64 // batches of the run
	broken   bool   // the run takes no more batches
	batches  int    // in flight
	changes  int    // in those batches
}

// Add queues a change behind all others.
func (s *Sender) Add(c *Change) {
	s.added++
	c.number = s.added
	s.waiting = append(s.waiting, c)
}

// Due reports whether Next should be called. While batches are in flight, a further one has to be large enough to be worth its call.
func (s *Sender) Due() bool {
	n := len(s.waiting)
	if n == 0 || s.batches == 0 {
		return n > 0
	}
	return !s.broken && s.batches < MaxBatches && n >= min(s.changes, MaxBatchChanges)
}

// Next returns the batch to send to the controller of a term, or nil. Terms must not fall. Each batch must be passed to Settle.
func (s *Sender) Next(term uint64) *Batch {
	if s.Ticket(term) != s.run {
		s.broken = true
	}
	if !s.Due() {
		return nil
	}
	if s.broken {
		s.beginRun(term)
	}
	n, bytes := 1, s.waiting[0].Bytes
	for ; n < min(len(s.waiting), MaxBatchChanges) && bytes+s.waiting[n].Bytes <= MaxBatchBytes; n++ {
		bytes += s.waiting[n].Bytes
	}
	b := &Batch{Ticket: s.run, Number: s.numbered, Changes: slices.Clone(s.waiting[:n])}
	s.waiting = slices.Delete(s.waiting, 0, n)
	for _, c := range b.Changes {
		c.sent = true
	}
	s.numbered++
	s.batches++
	s.changes += n
	return b
}

func (s *Sender) beginRun(term uint64) {
	if s.numbered > 0 && s.fence == s.run.Fence {
		s.fence++
	}
	s.run, s.numbered, s.broken = s.Ticket(term), 0, false
}

// Settle takes the outcomes of a batch's changes, in their order. It returns the changes that have ended, which may include refused ones of
// other batches. The others will be sent again.
func (s *Sender) Settle(b *Batch, outcomes []Outcome) (ended []*Change) {
	s.batches--
	s.changes -= len(b.Changes)
	ended = make([]*Change, 0, len(b.Changes))
	for i, c := range b.Changes {
		c.sent = false
		s.broken = s.broken || outcomes[i] != Answered
		switch {
		case c.outcome != Open: // given up
		case outcomes[i] == NotDone || outcomes[i] == Unknown && c.ReadOnly:
			s.refused = append(s.refused, c)
		default:
			s.end(c, outcomes[i])
			ended = append(ended, c)
		}
	}
	if s.batches == 0 {
		ended = s.requeue(ended)
	}
	return ended
}

// requeue puts the refused changes back in front of the queue. It ends those that a later change has overtaken and appends them to ended.
func (s *Sender) requeue(ended []*Change) []*Change {
	slices.SortFunc(s.refused, func(a, b *Change) int { return cmp.Compare(a.number, b.number) })
	var again []*Change
	for _, c := range s.refused {
		if c.number < c.Source.passed {
			s.end(c, NotDone)
			ended = append(ended, c)
		} else {
			again = append(again, c)
		}
	}
	s.waiting, s.refused = slices.Insert(s.waiting, 0, again...), nil
	return ended
}

func (s *Sender) end(c *Change, o Outcome) {
	c.outcome = o
	if o != NotDone {
		c.Source.passed = max(c.Source.passed, c.number)
	}
	if o == Unknown {
		s.Raise()
	}
}

// GiveUp ends an open change whose time is over.
func (s *Sender) GiveUp(c *Change) {
	if c.sent {
		s.end(c, Unknown)
		return
	}
	s.Drop(c)
}

// Drop ends an open change whose source will send no more. All open changes of the source must be dropped together.
func (s *Sender) Drop(c *Change) {
	if c.sent {
		c.outcome = Unknown
		return
	}
	c.outcome = NotDone
	same := func(x *Change) bool { return x == c }
	s.waiting, s.refused = slices.DeleteFunc(s.waiting, same), slices.DeleteFunc(s.refused, same)
}

// Ticket returns the ticket for a request that is sent alone, while its source has no other open change.
func (s *Sender) Ticket(term uint64) Ticket {
	return Ticket{Term: term, Fence: s.fence}
}

// Raise raises the fence. It must be called when the outcome of a request that was sent alone is unknown, before its source continues.
func (s *Sender) Raise() { s.fence++ }
