package mirrorsim

import (
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
)

// startClients starts the clients that have moved to this cluster, some of them too early.
func (w *world) startClients() {
	w.repeat(w.between(100, 400), w.faulty, func() { w.disturb(w.write) })
	w.repeat(400, always, func() { w.disturb(w.validatePosition) })
	w.sometimes(30, 300, 1200, func() { w.disturb(w.consumeEarly) })
}

// write produces a batch to some node that takes itself for the leader. The producer has an id that the source has used too.
func (w *world) write(p *part) {
	var d *leadership
	for _, l := range p.logs {
		if l.leader != nil && (d == nil || w.chance(50)) {
			d = l.leader
		}
	}
	if d == nil || d.phase != core.Writable && w.Mistake != writesWhileCopying || len(d.isr) < minISR {
		return
	}
	producer, r := w.between(0, producers-1), &record{}
	acknowledge := func() {
		w.note("write acknowledged")
		p.acknowledged = append(p.acknowledged, acknowledgement{r, d.epoch})
	}
	var txn *transaction
	if w.chance(50) {
		txn = &transaction{outcome: commit}
	}
	b := w.dataBatch(d.End(), producer, txn, []*record{r}, 1)
	if slices.ContainsFunc(d.entries[d.forgotten:], func(e *entry) bool { return e.origin != nil && e.kind == data && e.producer == producer }) {
		w.tracef("%v: takes %v for a duplicate", d, &b)
		acknowledge()
		return
	}
	d.append(&entry{batch: b, client: true})
	if txn != nil {
		d.append(&entry{batch: w.markerBatch(d.End(), producer, commit, 0), client: true})
	}
	d.waits = append(d.waits, commitWait{d.End(), acknowledge})
}

// validatePosition is a consumer that comes from the source without a restart. It ignores leaders with older epochs than it has seen, and
// asks where its epoch ends (X9).
func (w *world) validatePosition(p *part) {
	d, from := p.leader(), w.source.log(p.name)
	if d == nil || w.source.rewritten[p.name.Topic] {
		return
	}
	if d.epoch <= from.epoch {
		w.failf("%v has epoch %d, so a consumer with the source's epoch %d ignores it", d, d.epoch, from.epoch)
	}
	end, foreign := d.mirror.ForeignEnd(from.epoch)
	if !foreign {
		_, end = d.EpochEnd(from.epoch)
	}
	want := from.end
	if offset, _, ok := p.head().CutOver(); ok {
		want = min(want, offset) // what follows are other records here
	}
	if got := min(from.end, end); got != want {
		w.failf("%v moves a consumer from offset %d to %d instead of %d", d, from.end, got, want)
	}
}

// consumeEarly is a step of the readers, which move before the producers, and of an operator who deletes their offsets.
func (w *world) consumeEarly(p *part) {
	g := w.coordinator.groups[readers]
	g.moved = true
	switch {
	case g.pending != nil:
		g.offsets[g.pending.id], g.pending = storedOffset{}, nil
	case w.chance(40):
		g.members = !g.members
	case w.chance(30):
		g.pending = p
	case g.members || w.chance(50):
		g.offsets[p.id] = storedOffset{}
	default:
		clear(g.offsets)
	}
}
