package repairsim

import (
	"cmp"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
)

// This file models partition.PlanLoss.

// guessed is in slot.first of a planned marker that aborts a transaction of unknown outcome.
const guessed = -2

// cut is a transaction that neither the producer table nor an index of aborted transactions has.
type cut struct {
	producer            int
	first, last, before int64 // its marker belongs between last and before
	unknown             bool
}

func (w *world) giveUp(r *repair, lost core.Range) {
	r.lost, r.next.basis = append(r.lost, lost), max(r.next.basis, r.next.end())
	for i := lost.From; i < lost.To; i++ {
		s := &r.next.slots[i]
		s.batch, w.givenUp[s.written.id] = batch{}, true
	}
}

func (r *repair) isLost(from, to int64) bool {
	return from < to && slices.ContainsFunc(r.lost, func(x core.Range) bool { return x.From < to && from < x.To })
}

// nextKnown returns the first offset of a producer's next transaction that is listed as aborted or is open, or the end of the log.
func (l *log) nextKnown(producer int, at int64) int64 {
	for _, s := range l.slots[at:] {
		if s.producer == producer && s.first != none && !s.listLost {
			return s.first
		}
	}
	if first := l.openAt(producer, l.end()); first != none {
		return first
	}
	return l.end()
}

// cutsOf returns the transactions of a producer that need a new marker.
func (w *world) cutsOf(old *log, r *repair, producer int) (cuts []cut) {
	var t *cut
	end := func(below int64, unknown bool) {
		if t.before, t.unknown = min(t.before, below), unknown; r.isLost(t.last+1, t.before) {
			cuts = append(cuts, *t)
		}
		t = nil
	}
	for i := range old.end() {
		s := &r.next.slots[i]
		if at := slices.IndexFunc(r.lost, func(x core.Range) bool { return x.From == i }); t != nil && at >= 0 && s.listLost {
			end(r.lost[at].To, t.before > i && w.Mistake != "unknown-counts-as-committed")
		}
		if s.producer != producer {
			continue
		}
		if t != nil && t.before <= i {
			end(t.before, false)
		}
		switch next := old.nextKnown(producer, i); {
		case next <= i:
		case s.data() && t == nil:
			t = &cut{producer: producer, first: i, last: i, before: next}
		case s.data():
			t.last = i
		case t != nil && s.kind == abort && !s.listLost:
			end(i, false)
		case t != nil && s.kind == abort && r.isLost(t.first, i): // it may have been committed before; this marker ends it
			cuts, t = append(cuts, cut{producer: producer, first: t.first, last: t.last, before: none, unknown: true}), nil
		default:
			t = nil
		}
	}
	if t != nil {
		end(old.end(), false)
	}
	return cuts
}

// markGaps puts markers into the gaps: listed aborts where they were, then commits, then aborts for unknown outcomes.
func (w *world) markGaps(old *log, r *repair) {
	var cuts []cut
	for p := 1; p <= producers; p++ {
		cuts = append(cuts, w.cutsOf(old, r, p)...)
	}
	slots := r.next.slots
	for i, s := range old.slots {
		if s.first != none && !s.listLost && r.isLost(int64(i), int64(i)+1) && w.Mistake != "abort-not-replaced" {
			slots[i].batch = s.batch
		}
	}
	slices.SortFunc(cuts, func(a, b cut) int { return cmp.Or(cmp.Compare(a.before, b.before), cmp.Compare(a.first, b.first)) })
	for _, unknown := range []bool{false, true} {
		for _, t := range cuts {
			if t.unknown == unknown && (unknown || w.Mistake != "commit-not-replaced") {
				w.place(r, t)
			}
		}
	}
	byOffset := func(a, b core.Range) int { return cmp.Compare(a.From, b.From) }
	slices.SortFunc(r.lost, byOffset)
	slices.SortFunc(r.segments, byOffset)
	r.segments = slices.Compact(r.segments)
}

// place gives a transaction's marker the first free lost offset. Without one, it replaces the transaction's last batch.
func (w *world) place(r *repair, t cut) {
	slots, at := r.next.slots, t.last+1
	for at < t.before && (!r.isLost(at, at+1) || slots[at].kind != gap) {
		at++
	}
	if at == t.before {
		at, t.unknown, r.segments = t.last, true, append(r.segments, r.next.segment(t.last))
		w.giveUp(r, core.Range{From: at, To: at + 1})
		w.seen["a batch makes room for a marker"]++
	}
	if !t.unknown {
		slots[at].batch = batch{kind: commit, producer: t.producer}
		return
	}
	for _, s := range slots[t.first : t.last+1] {
		if s.producer == t.producer {
			w.givenUp[s.id] = true
		}
	}
	if t.before != none {
		slots[at].batch, slots[at].first = batch{kind: abort, producer: t.producer}, guessed
	}
}
