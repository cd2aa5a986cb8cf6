package sharesim

import (
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
)

// consumer is one member with one session.
type consumer struct {
	w       *world
	member  string
	era     *era
	leader  *leader
	stopped bool
}

func (w *world) join() {
	w.members++
	c := &consumer{w: w, member: "m" + strconv.Itoa(w.members), era: w.era(), leader: w.leader()}
	w.consumers = append(w.consumers, c)
	w.after(w.between(0, 5), c.fetch)
}

// leave closes the session, unless the consumer has crashed.
func (c *consumer) leave() {
	w := c.w
	c.stopped = true
	w.consumers = slices.DeleteFunc(w.consumers, func(o *consumer) bool { return o == c })
	if w.chance(70) {
		w.send(func() { c.leader.closeSession(c.member) })
	}
}

func (c *consumer) fetch() {
	w := c.w
	if c.stopped {
		return
	}
	l := c.leader
	f := queue.Fetch{Member: c.member, MaxRecords: w.between(1, 12), BatchSize: w.between(0, 6), RecordLimit: w.chance(40)}
	call(w, func(respond func([]queue.Range)) { l.fetch(f, c.era, respond) }, func(got []queue.Range) {
		if len(got) > 0 {
			c.process(got)
			return
		}
		if !w.faulty() || w.chance(25) {
			c.leader = w.leader()
		}
		w.after(w.between(5, 40), c.fetch)
	})
}

// process takes its time, and then acknowledges the records or leaves with them.
func (c *consumer) process(got []queue.Range) {
	w := c.w
	delay := w.between(0, 10)
	if w.faulty() && w.chance(10) {
		delay = w.between(10, 2*w.settings.LockMs)
	}
	w.after(delay, func() {
		switch {
		case c.stopped:
		case w.faulty() && w.chance(5):
			c.leave()
			w.join()
		default:
			c.acknowledge(c.decide(got))
		}
	})
}

// decide returns the acknowledgements for records, and those that the consumer keeps for later.
func (c *consumer) decide(got []queue.Range) (acks []queue.Ack, kept []queue.Range) {
	for _, r := range got {
		a := queue.Ack{First: r.First, Last: r.Last}
		kind := c.pick()
		for o := r.First; o <= r.Last; o++ {
			if c.w.chance(20) {
				kind = c.pick()
			}
			if !c.w.log.batchOf(o).holds(o) {
				a.Types = append(a.Types, queue.Gap)
				continue
			}
			if a.Types = append(a.Types, kind); kind == queue.Renew {
				kept = append(kept, queue.Range{First: o, Last: o})
			}
		}
		if slices.Min(a.Types) == slices.Max(a.Types) {
			a.Types = a.Types[:1]
		}
		acks = append(acks, a)
	}
	return acks, kept
}

func (c *consumer) pick() int8 {
	switch dice := c.w.rng.IntN(100); {
	case dice < 55 || !c.w.faulty():
		return queue.Accept
	case dice < 83:
		return queue.Release
	case dice < 90:
		return queue.Reject
	}
	return queue.Renew
}

func (c *consumer) acknowledge(acks []queue.Ack, kept []queue.Range) {
	w, l := c.w, c.leader
	call(w, func(respond func(bool)) { l.acknowledge(c.member, acks, respond) }, func(answered bool) {
		switch {
		case !answered && w.faulty() && w.chance(60):
			c.acknowledge(acks, kept)
		case len(kept) > 0:
			c.process(kept)
		default:
			c.fetch()
		}
	})
}

// administer does what the group's coordinator does to the state, one change at a time.
func (w *world) administer() {
	if w.resetting || w.chance(40) {
		return
	}
	start := max(0, w.log.visibleEnd()-w.between(0, 40))
	switch w.rng.IntN(4) {
	case 0:
		w.note("state epoch raised")
		w.resetting = true
		w.coordinator.insist(state.OpInitialize, w.nextEpoch(w.era()), start, func() { w.resetting = false })
	case 1:
		w.note("offsets deleted")
		w.emptyGroup()
		if w.chance(50) {
			start = queue.NoOffset
		}
		w.coordinator.insist(state.OpDelete, w.nextEpoch(w.era()), 0, func() { w.startEra(state.OpInitialize, start) })
	default:
		w.note("offsets reset")
		w.emptyGroup()
		w.startEra(state.OpReset, start)
	}
}

func (w *world) era() *era { return w.eras[len(w.eras)-1] }

func (w *world) nextEpoch(e *era) int32 {
	w.eras = append(w.eras, e)
	return int32(len(w.eras) - 1)
}

func (w *world) emptyGroup() {
	for w.resetting = true; len(w.consumers) > 0; {
		w.consumers[0].leave()
	}
}

// startEra stores a new start offset, and then starts consumers.
func (w *world) startEra(op state.Op, start int64) {
	w.resetting = true
	e := &era{start: start, fates: map[int64]*fate{}}
	e.epoch = w.nextEpoch(e)
	w.coordinator.insist(op, e.epoch, start, func() {
		w.resetting = false
		for range w.between(1, 4) {
			w.join()
		}
	})
}
