package queue

import "math"

// Overshoot times MaxInFlight bounds the records in flight when a batch is larger than the room
// for it (Q4).
const Overshoot = 4

// Fetch is what a member asks for.
type Fetch struct {
	Member      string
	MaxRecords  int64
	BatchSize   int64 // 0 does not split ranges
	RecordLimit bool  // record-limit mode instead of batch-optimised mode
	HasOthers   bool  // the response has records of other partitions
}

// Grant is what a fetch acquired.
type Grant struct {
	Ranges  []Range // in order
	Records int64   // offsets in Ranges
	Batches []int   // indexes of the batches of the read that the member needs, in order
	Final   bool    // the response must get no further records (Q9)
}

// Next returns the lowest offset that can be acquired, if there is one. The log may not have it
// yet. Reading beyond the batch that holds last is useful only if the log has gaps.
func (p *Partition) Next() (first, last int64, ok bool) {
	if !p.active() {
		return 0, 0, false
	}
	for i := range p.runs {
		if r := &p.runs[i]; r.state == Available {
			if !ok {
				first, ok = r.first, true
			}
			last = r.last
		}
	}
	if room := p.room(); room > 0 {
		end := p.End()
		if !ok {
			first, ok = end, true
		}
		last = end + min(room-1, math.MaxInt64-end)
	}
	return first, last, ok
}

func (p *Partition) active() bool { return p.start != NoOffset && !p.paused && !p.fenced }

func (p *Partition) room() int64 { return p.settings.MaxInFlight - p.Count().InFlight }

// Acquire locks records of a read for a member. The grant can be empty although the read was not,
// for example if it held only aborted records. The caller then asks Next again.
func (p *Partition) Acquire(f Fetch, read Read, nowMs int64) Grant {
	if !p.active() || !read.Confirmed || f.MaxRecords <= 0 || read.From > p.End() {
		return Grant{}
	}
	a := acquisition{editor: p.edit(), fetch: f, room: p.room(), deadlineMs: nowMs + p.settings.LockMs}
	a.walk(&read)
	a.finish()
	return a.grant
}

// acquisition is one call of Acquire. Its methods return false when it must go no further.
type acquisition struct {
	editor
	fetch      Fetch
	room       int64 // in the window; negative after a large batch
	cautious   int64 // records near the delivery limit that the fetch may still get
	deadlineMs int64
	grant      Grant
}

func (a *acquisition) walk(read *Read) {
	aborted := aborts{ahead: read.Aborted}
	a.skipTo(read.From)
	for i := range read.Batches {
		b := &read.Batches[i]
		if !a.archive(b.First - 1) {
			return
		}
		if aborted.covers(b) || b.Control || b.Empty {
			if !a.archive(b.Last) {
				return
			}
			continue
		}
		before := a.grant.Records
		more := before < a.fetch.MaxRecords && a.lockBatch(b)
		if a.grant.Records > before {
			if a.grant.Batches == nil {
				a.grant.Batches = make([]int, 0, min(int64(len(read.Batches)-i), a.fetch.MaxRecords))
			}
			a.grant.Batches = append(a.grant.Batches, i)
		}
		if !more {
			return
		}
	}
	a.archive(read.End - 1)
}

// archive archives the Available offsets up to last (Q11). Locked ones stay with their member.
func (a *acquisition) archive(last int64) bool {
	for a.at <= last {
		if a.beyondEnd() && a.room <= 0 {
			return false
		}
		r, runs, fresh := a.peek(last), len(a.out), a.beyondEnd()
		if r.state == Available {
			r = r.become(Archived)
		}
		if a.put(r); fresh && len(a.out) > runs {
			a.room--
		}
	}
	return true
}

// lockBatch acquires the Available records of a batch (Q2).
func (a *acquisition) lockBatch(b *Batch) bool {
	for a.at <= b.Last {
		r := a.peek(b.Last)
		if a.cautious > 0 && (r.state != Available || r.deliveries+1 != a.grant.Ranges[0].Deliveries) {
			return false // the run that lockNearLimit began has ended
		}
		if r.state != Available {
			a.put(r)
			continue
		}
		if a.p.nearLimit(&r) {
			return a.lockNearLimit(r, b)
		}
		n := a.allowed(r.size())
		if n > 0 {
			a.lock(r, n, b)
		}
		if n < r.size() {
			return false
		}
	}
	return true
}

// allowed returns how many of the next n Available records the limits allow (Q3, Q4).
func (a *acquisition) allowed(n int64) int64 {
	if a.fetch.RecordLimit {
		n = min(n, a.fetch.MaxRecords-a.grant.Records)
	}
	switch {
	case !a.beyondEnd():
		return n
	case a.fetch.RecordLimit || a.room <= 0:
		return min(n, a.room)
	}
	return min(n, a.room+(Overshoot-1)*a.p.settings.MaxInFlight)
}

// cautionFrom is the delivery count from which Q9 applies.
func (p *Partition) cautionFrom() int16 { return max(2, (p.settings.DeliveryLimit+1)/2) }

func (p *Partition) nearLimit(r *run) bool { return r.deliveries >= p.cautionFrom() }

// lockNearLimit acquires a part of r if the fetch has nothing else, and ends the fetch (Q9). The
// part may extend over the following batches.
func (a *acquisition) lockNearLimit(r run, b *Batch) bool {
	if a.grant.Records == 0 {
		if a.grant.Final = true; a.fetch.HasOthers {
			return false
		}
		limit := a.p.settings.DeliveryLimit
		a.cautious = max(1, (a.rest[0].last-r.first+1)>>(r.deliveries-a.p.cautionFrom()+1))
		if limit > 2 && r.deliveries >= limit-1 {
			a.cautious = 1
		}
	}
	n := a.allowed(min(r.size(), a.cautious))
	if n > 0 {
		a.cautious -= n
		a.lock(r, n, b)
	}
	return n == r.size() && a.cautious > 0 && r.last == b.Last
}

// lock acquires the first n records of r, which lie in the batch b.
func (a *acquisition) lock(r run, n int64, b *Batch) {
	if a.beyondEnd() {
		a.room -= n
	}
	r.last = r.first + n - 1
	r.state, r.member, r.deadlineMs = Acquired, a.fetch.Member, a.deadlineMs
	r.deliveries = min(r.deliveries, math.MaxInt16-1) + 1
	a.put(r)

	g := &a.grant
	g.Records += n
	if len(g.Ranges) > 0 {
		prev := &g.Ranges[len(g.Ranges)-1]
		full := !a.fetch.RecordLimit && a.fetch.BatchSize > 0 && r.first == b.First && r.first-prev.First >= a.fetch.BatchSize
		if !full && prev.Last+1 == r.first && prev.Deliveries == r.deliveries {
			prev.Last = r.last
			return
		}
	}
	g.Ranges = append(g.Ranges, Range{First: r.first, Last: r.last, State: Acquired, Deliveries: r.deliveries})
}
