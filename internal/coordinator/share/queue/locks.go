package queue

// Deadline returns when the first lock ends, if there is one.
func (p *Partition) Deadline() (ms int64, ok bool) {
	for i := range p.runs {
		if r := &p.runs[i]; r.state == Acquired && (!ok || r.deadlineMs < ms) {
			ms, ok = r.deadlineMs, true
		}
	}
	return ms, ok
}

// Expire releases the records whose locks have ended (Q5), and returns their number.
func (p *Partition) Expire(nowMs int64) int64 {
	return p.releaseIf(func(r *run) bool { return r.deadlineMs <= nowMs })
}

// ReleaseMember releases the records of a member whose session has closed (Q10), and returns their
// number.
func (p *Partition) ReleaseMember(member string) int64 {
	return p.releaseIf(func(r *run) bool { return r.member == member })
}

func (p *Partition) releaseIf(ended func(*run) bool) (records int64) {
	e := p.edit()
	for i := range p.runs {
		if r := &p.runs[i]; r.state == Acquired && ended(r) {
			records += r.size()
			e.skipTo(r.first)
			e.put(p.released(r))
		}
	}
	if records > 0 {
		e.finish()
	}
	return records
}

// released returns what a locked run becomes when its delivery has failed (Q8).
func (p *Partition) released(r *run) run {
	if r.deliveries >= p.settings.DeliveryLimit {
		return r.become(Archived)
	}
	return r.become(Available)
}
