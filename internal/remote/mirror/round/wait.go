package round

import "fmt"

// delay is what a Machine remembers of a partition from one round to the next.
type delay struct {
	delaying bool
	sinceMs  int64
	late     bool
	end      int64 // the source's, in the latest round
}

// delayed records that the partition holds up a round.
func (d *delay) delayed(nowMs, lateMs int64) {
	if !d.delaying {
		d.delaying, d.sinceMs = true, nowMs
	}
	d.late = nowMs-d.sinceMs >= lateMs
}

// reason decides whether a round that begins waits for the partition. A late one has caught up when it has all that the round before has
// read: a busy partition never has what a round has just read.
func (p *partition) reason() Reason {
	caughtUp := p.Reported && p.delay.end != unknown && p.Stable >= p.delay.end
	if caughtUp || p.Halted || p.Paused || p.Reported && p.FirstCopy {
		*p.delay = delay{end: unknown}
	}
	switch {
	case p.Halted:
		return Halted
	case p.Paused:
		return Paused
	case p.Reported && p.FirstCopy:
		return FirstCopy
	case p.late:
		return Late
	}
	return Awaited
}

// Progress takes the current state of the mirror's partitions. The step stays Wait until the round can write, or has to end.
func (m *Machine) Progress(nowMs int64, partitions []Partition) {
	r := m.current
	present := r.update(partitions)
	var waiting []Name
	var longest *partition
	var dropped error
	for i := range r.partitions {
		p := &r.partitions[i]
		if !present[i] {
			p.Halted = true // deleted, copied again or cut over
		}
		if p.skip != Awaited || p.reached {
			continue
		}
		if p.reached = present[i] && p.Reported && p.Stable >= p.end; p.reached {
			p.delaying, p.late = false, false
			continue
		}
		p.delayed(nowMs, m.o.LateMs)
		if waiting = append(waiting, p.Name); longest == nil || p.sinceMs < longest.sinceMs {
			longest = p
		}
		if dropped == nil && (r.last || p.late || p.Halted || p.Paused || p.Reported && p.FirstCopy) {
			dropped = fmt.Errorf("%s has not reached the source's end, offset %d", p.Name, p.end)
		}
	}
	if !r.last {
		if m.status.Waiting = waiting; longest != nil {
			m.status.Cause, m.status.WaitedMs = longest.cause(), nowMs-longest.sinceMs
		}
	}
	if dropped != nil {
		m.finish(dropped)
	} else if len(waiting) == 0 {
		m.advance()
	}
}

// cause names a partition that has not reached the source's end, and says why.
func (p *partition) cause() string {
	switch {
	case !p.Reported:
		return fmt.Sprintf("%s, which has no leader here that answers", p.Name)
	case p.Committed < p.end:
		return fmt.Sprintf("%s, which lags by at least %d offsets", p.Name, p.end-p.Committed)
	}
	return fmt.Sprintf("%s, which has an open transaction from offset %d on", p.Name, p.Stable)
}

// update takes the state of the partitions, and reports which of the round's are among them.
func (r *round) update(partitions []Partition) (present []bool) {
	present = make([]bool, len(r.partitions))
	for _, now := range partitions {
		i, ok := r.byName[now.Name]
		if !ok || r.partitions[i].TopicID != now.TopicID {
			continue
		}
		p := &r.partitions[i]
		if present[i] = true; p.reached { // a new leader may report less than was committed
			p.Halted, p.Paused = now.Halted, now.Paused
		} else {
			p.Partition = now
		}
	}
	return present
}
