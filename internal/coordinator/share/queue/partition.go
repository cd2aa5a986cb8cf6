package queue

import (
	"fmt"
	"math"
)

// NoOffset is the start offset of a partition that has none yet.
const NoOffset int64 = -1

// Settings are the group's settings. The numbers must be positive.
type Settings struct {
	LockMs        int64 // share.record.lock.duration.ms
	DeliveryLimit int16 // share.delivery.count.limit
	MaxInFlight   int64 // share.partition.max.record.locks
	Renew         bool  // share.renew.acknowledge.enable
}

// Partition is one share partition on its leader.
type Partition struct {
	settings Settings
	start    int64
	runs     []run // cover the offsets from start to the end offset; the first is not done
	spare    []run // memory for the next edit

	changed bool   // something is in no write yet
	writing bool   // a write is in flight
	paused  bool   // nothing is acquired until a write succeeds (Q1, Q16)
	fenced  bool   // Q17
	taken   Ticket // the last write that was taken
	stored  Ticket // the last write that succeeded
}

// New returns a partition that continues from a stored state (Q18). The ranges must be in order and
// must not overlap. If start is NoOffset, the caller must call Begin.
func New(s Settings, start int64, ranges []Range) (*Partition, error) {
	if start < NoOffset || start == NoOffset && len(ranges) > 0 {
		return nil, fmt.Errorf("%w: start offset %d with %d ranges", ErrStored, start, len(ranges))
	}
	p := &Partition{settings: s, start: start}
	e := p.edit()
	last := NoOffset
	for _, r := range ranges {
		known := r.State == Available || r.State.done()
		if !known || r.First <= last || r.Last < r.First || r.Last == math.MaxInt64 || r.Deliveries < 0 {
			return nil, fmt.Errorf("%w: %+v after offset %d", ErrStored, r, last)
		}
		last = r.Last
		if e.skipTo(r.First); e.at <= r.Last {
			e.put(run{first: e.at, last: r.Last, state: r.State, deliveries: r.Deliveries})
		}
	}
	e.finish()
	return p, nil
}

// Configure changes the settings. Existing locks keep their deadlines.
func (p *Partition) Configure(s Settings) { p.settings = s }

// Start returns the start offset, or NoOffset.
func (p *Partition) Start() int64 { return p.start }

// End returns the offset after those in flight.
func (p *Partition) End() int64 {
	if len(p.runs) == 0 {
		return p.start
	}
	return p.runs[len(p.runs)-1].last + 1
}

// Begin sets the start offset if there is none (Q1).
func (p *Partition) Begin(offset int64) {
	if p.start == NoOffset && offset >= 0 {
		p.start, p.changed, p.paused = offset, true, true
	}
}

// AdvanceStart drops the records below the log start offset (Q13).
func (p *Partition) AdvanceStart(logStart int64) {
	if p.start == NoOffset || logStart <= p.start {
		return
	}
	e := p.edit()
	for e.at < logStart {
		r := e.peek(logStart - 1)
		e.put(r.become(Archived))
	}
	e.finish()
}

// Counts describes the offsets in flight.
type Counts struct {
	InFlight int64 // as Q4 counts them
	Locked   int64
	Done     int64
}

// Count counts the offsets in flight.
func (p *Partition) Count() (c Counts) {
	for i := range p.runs {
		r := &p.runs[i]
		switch r.state {
		case Archived:
			c.InFlight++
			c.Done += r.size()
			continue
		case Acknowledged:
			c.Done += r.size()
		case Acquired:
			c.Locked += r.size()
		}
		c.InFlight += r.size()
	}
	return c
}
