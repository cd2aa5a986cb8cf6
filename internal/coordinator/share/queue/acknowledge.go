package queue

import (
	"fmt"
	"slices"
)

// The types of acknowledgement, with Kafka's numbers.
const (
	Gap int8 = iota
	Accept
	Release
	Reject
	Renew
)

// Ack acknowledges the offsets from First to Last. It has one type for all, or one for each.
type Ack struct {
	First, Last int64
	Types       []int8
}

// Validate checks the form of a request's acknowledgements for one partition. renew says whether
// the request may renew locks: IsRenewAck, from version 2 on. It returns ErrInvalidAck itself, as
// Kafka sends no message for these errors.
func Validate(acks []Ack, renew bool) error {
	highest := Reject
	if renew {
		highest = Renew
	}
	last := int64(-1)
	for _, a := range acks {
		n := int64(len(a.Types))
		if a.First <= last || a.Last < a.First || n == 0 || n > 1 && n-1 != a.Last-a.First {
			return ErrInvalidAck
		}
		if slices.Min(a.Types) < Gap || slices.Max(a.Types) > highest {
			return ErrInvalidAck
		}
		last = a.Last
	}
	return nil
}

// Acknowledge applies all acknowledgements or none (Q6). The caller reports success only when
// Stored is true for the ticket (Q14). A ticket for renewals alone is stored at once, so the caller
// confirms its leadership for them.
func (p *Partition) Acknowledge(member string, acks []Ack, nowMs int64) (Ticket, error) {
	if p.fenced {
		return 0, ErrFenced
	}
	if err := Validate(acks, true); err != nil {
		return 0, err
	}
	if err := p.checkLocks(member, acks); err != nil {
		return 0, err
	}
	e := p.edit()
	onlyRenewals := true
	for _, a := range acks {
		for first, types := a.First, a.Types; len(types) > 0; {
			n := 1
			for n < len(types) && types[n] == types[0] {
				n++
			}
			last := first + int64(n) - 1
			if n == len(types) {
				last = a.Last
			}
			e.acknowledge(first, last, types[0], nowMs)
			onlyRenewals = onlyRenewals && types[0] == Renew
			first, types = last+1, types[n:]
		}
	}
	e.finish()
	if onlyRenewals {
		return 0, nil
	}
	return p.Pending(), nil
}

// checkLocks checks that the member has locked all acknowledged offsets from the start offset on.
func (p *Partition) checkLocks(member string, acks []Ack) error {
	runs, end := p.runs, p.End()
	for _, a := range acks {
		switch {
		case a.Last < p.start:
			continue
		case len(p.runs) == 0:
			return fmt.Errorf("%w: no record is acquired", ErrRecordState)
		case a.Last >= end:
			return fmt.Errorf("%w: offset %d is beyond the acquired records", ErrInvalidAck, a.Last)
		case !p.settings.Renew && slices.Contains(a.Types, Renew):
			return fmt.Errorf("%w: share.renew.acknowledge.enable is false for the group", ErrRecordState)
		}
		for runs[0].last < a.First {
			runs = runs[1:]
		}
		for i := 0; i < len(runs) && runs[i].first <= a.Last; i++ {
			if r := &runs[i]; r.state != Acquired || r.member != member {
				return fmt.Errorf("%w: the member holds no lock on offset %d", ErrRecordState, max(r.first, a.First))
			}
		}
	}
	return nil
}

// acknowledge applies one type to locked records (Q5, Q7, Q8).
func (e *editor) acknowledge(first, last int64, kind int8, nowMs int64) {
	for e.skipTo(first); e.at <= last; {
		r := e.peek(last)
		switch kind {
		case Accept:
			r = r.become(Acknowledged)
		case Release:
			r = e.p.released(&r)
		case Reject, Gap:
			r = r.become(Archived)
		case Renew:
			r.deadlineMs = nowMs + e.p.settings.LockMs
		}
		e.put(r)
	}
}
