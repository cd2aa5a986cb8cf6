package repairsim

import (
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
)

// repair is a leader's attempt to replace damaged segments. Anything may happen between two of its steps.
type repair struct {
	asked    int
	answers  []core.Copy
	logs     [3]*log // as they were when they answered
	own      core.Copy
	lost     []core.Range
	segments []core.Range // still to be replaced
	next     *log         // has the new segments
}

// describe reads a whole log, and so finds its damage.
func (w *world) describe(n *node) core.Copy {
	c := core.Copy{Node: n.id, LeaderEpoch: n.view.LeaderEpoch, End: n.end(), HighWatermark: n.hw, Stable: n.stable(n.hw), Clean: n.clean,
		Verbatim: n.verbatim, Faulty: n.withdrawn, Goal: n.goal, Compacts: w.compacts, Damaged: n.damage(),
		VerifiedIn: n.follower.VerifiedIn()}
	for i, s := range n.slots {
		if i == 0 || s.epoch != n.slots[i-1].epoch {
			c.Epochs = append(c.Epochs, core.EpochStart{Epoch: s.epoch, Start: int64(i)})
		}
	}
	n.faulty = n.withdrawn || len(c.Damaged) > 0
	return c
}

func (w *world) stepRepair(n *node) {
	switch r := n.repair; {
	case r == nil:
		if n.leads() && len(n.damage()) > 0 {
			n.repair = &repair{}
		}
	case r.asked < len(w.nodes)-1:
		if r.asked++; !w.oneIn(8) {
			f := w.nodes[(int(n.id)+r.asked)%len(w.nodes)]
			r.answers, r.logs[f.id] = append(r.answers, w.describe(f)), f.clone()
		}
	case r.next == nil:
		if !w.plan(n, r) || !w.withdrawFollowers(n, r) {
			n.repair = nil
		}
	case len(r.segments) > 0:
		w.replace(n, r)
	default:
		n.repair = nil
	}
}

// plan builds a segment that can be repaired, or else all damaged ones: an operator discards whatever the core allows.
func (w *world) plan(n *node, r *repair) bool {
	r.own, r.next = w.describe(n), n.clone()
	var all []core.Piece
	bySegment := map[core.Range][]core.Piece{}
	for _, d := range r.own.Damaged {
		segment, pieces := n.segment(d.From), core.PlanRepair(n.view, &r.own, r.answers, d)
		all, bySegment[segment], r.segments = append(all, pieces...), append(bySegment[segment], pieces...), slices.Compact(append(r.segments, segment))
	}
	for i, segment := range r.segments {
		pieces := bySegment[segment]
		if (i == 0 || !n.listLost(segment)) && !slices.ContainsFunc(pieces, func(p core.Piece) bool { return p.Prospect != core.Repairable }) {
			r.segments = []core.Range{segment}
			w.fetch(r, pieces)
			return true
		}
	}
	if !core.MayDiscard(all) {
		return false
	}
	w.fetch(r, all)
	for _, lost := range r.lost {
		w.checkDiscard(n, r, lost)
	}
	w.markGaps(&n.log, r)
	return true
}

// fetch copies pieces from their donors, and leaves gaps for the others.
func (w *world) fetch(r *repair, pieces []core.Piece) {
	for _, p := range pieces {
		donor, l := r.logs[p.Node], r.next
		if l.verbatim = max(l.verbatim, p.Verbatim); p.Prospect != core.Repairable {
			w.giveUp(r, p.Range)
			continue
		}
		if p.From < donor.verbatim {
			l.basis = max(l.basis, donor.basis)
		}
		for i := p.From; i < p.To; i++ {
			if donor.slots[i].bad {
				w.fail("offset %d is copied from node %d, where it is damaged", i, p.Node)
			}
			if l.slots[i].batch = donor.slots[i].batch; p.Settle {
				l.slots[i].batch, l.basis = donor.settled(i), max(l.basis, donor.hw)
			}
			l.slots[i].first = donor.slots[i].first
		}
	}
}

// replace publishes the next segment together with the verbatim point (K8). Its aborted transactions come from the old index, or else
// from the leader's own batches.
func (w *world) replace(n *node, r *repair) {
	segment := r.segments[0]
	derive := n.listLost(segment) || slices.ContainsFunc(r.next.slots[segment.From:segment.To], func(s slot) bool { return s.first == guessed })
	for i := segment.From; i < segment.To; i++ {
		s, next := &n.slots[i], r.next.slots[i]
		switch {
		case next.kind != abort:
			s.first = none
		case w.Mistake == "index-from-donor" && len(r.lost) == 0:
			s.first = next.first
		case derive:
			s.first = n.openAt(next.producer, i)
		case s.batch != next.batch:
			s.first = none
		}
		s.batch, s.bad, s.listLost = next.batch, false, false
	}
	n.verbatim, n.basis, n.faulty, r.segments = r.next.verbatim, r.next.basis, len(n.damage()) > 0, r.segments[1:]
	n.halfway = n.faulty && (n.halfway || len(r.lost) > 0)
	if n.view != w.view {
		w.seen["deposed leader replaces a segment"]++
	}
	if len(r.lost) > 0 {
		w.note(n, "discards")
	} else {
		w.note(n, "repairs")
	}
}

// withdrawFollowers marks the followers to be rebuilt, before there is a gap. Even one that ends before the gap may have an old value or
// an open transaction that the leader has compacted away.
func (w *world) withdrawFollowers(n *node, r *repair) bool {
	for i := range r.answers {
		f := w.nodes[r.answers[i].Node]
		if len(r.lost) == 0 || w.Mistake == "short-follower-continues" && len(f.damage()) == 0 {
			continue
		}
		if f.view != n.view {
			return false
		}
		f.faulty, f.withdrawn = true, true
	}
	return true
}
