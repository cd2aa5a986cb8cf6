package repairsim

import (
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
)

// table is the latest record of each key.
type table [keys]batch

func tableOf(delivered []batch) (t table) {
	for _, b := range delivered {
		t[b.key] = b
	}
	return t
}

// values returns the id of each key's value; 0 for none.
func (t table) values() (ids [keys]int) {
	for key, b := range t {
		if b.kind == value {
			ids[key] = b.id
		}
	}
	return ids
}

// check compares what a consumer gets from a log with what it would get from the batches as they were written.
func (w *world) check(n *node) {
	written := log{slots: make([]slot, 0, n.end())}
	for i, s := range n.slots {
		if written.append(slot{batch: s.written}); int64(i) >= n.verbatim && s.batch != s.written {
			w.fail("K1: node %d has %v at offset %d, above its verbatim point %d", n.id, s, i, n.verbatim)
		}
	}
	if n.end() < n.basis || n.halfway {
		return
	}
	stable := n.stable(n.end())
	if want := written.stable(n.end()); stable < want {
		w.fail("node %d has the last stable offset %d instead of %d", n.id, stable, want)
	}
	got, want := n.consume(stable), written.consume(stable)
	for _, b := range got {
		if !slices.ContainsFunc(want, func(o batch) bool { return o.id == b.id }) {
			w.fail("node %d delivers the aborted record %d", n.id, b.id)
		}
	}
	have, latest := tableOf(got).values(), tableOf(want)
	for key, id := range latest.values() {
		if have[key] != id && !w.givenUp[latest[key].id] {
			w.fail("node %d has value %d for key %d instead of %d", n.id, have[key], key, id)
		}
	}
}

// checkCaughtUp verifies that a follower with all records of its leader shows the same table.
func (w *world) checkCaughtUp(f, l *node) {
	if f.end() < l.end() || l.halfway {
		return
	}
	stable := min(f.stable(f.end()), l.stable(l.end()))
	if got, want := tableOf(f.consume(stable)).values(), tableOf(l.consume(stable)).values(); got != want {
		w.fail("K13: node %d has caught up with the values %v, but its leader has %v", f.id, got, want)
	}
}

// checkDiscard verifies that no follower had a part of a range to offer, now or after cleaning.
func (w *world) checkDiscard(n *node, r *repair, lost core.Range) {
	for _, c := range r.answers {
		if c.LeaderEpoch > n.view.LeaderEpoch {
			w.fail("node %d discards %v although node %d has reported a later leader", n.id, lost, c.Node)
		}
	}
	for id, f := range r.logs {
		if f == nil {
			f = &w.nodes[id].log
		}
		verbatim := lost.From >= max(n.verbatim, f.verbatim) && f.common(&n.log) > lost.From && !f.slots[lost.From].bad
		// A replica can prove its outcomes only by a push since the last unclean election (K7).
		lastEpoch, _ := f.EpochAt(f.end() - 1)
		followed := lastEpoch >= n.view.UncleanEpoch || slices.ContainsFunc(r.answers, func(c core.Copy) bool {
			return c.Node == int32(id) && c.VerifiedIn >= n.view.UncleanEpoch
		})
		whole := followed && !w.nodes[id].withdrawn && len(f.damage()) == 0 && f.common(&n.log) == f.end() && f.end() >= f.basis && f.stable(f.hw) >= max(lost.To, n.clean, n.goal)
		if verbatim || whole {
			w.fail("node %d discards %v, which node %d has", n.id, lost, id)
		}
	}
}

// heal stops the faults. All damage must end, and the replicas must become equal.
func (w *world) heal() {
	l := w.leader()
	w.abortOpen(l)
	behind := func(n *node) bool {
		return n.common(&l.log) < max(l.end(), n.end()) || len(n.damage()) > 0 || n.clean < l.goal
	}
	for round := 0; w.failure == "" && slices.ContainsFunc(w.nodes[:], behind); round++ {
		for _, n := range w.nodes {
			for _, step := range []func(*node){w.learn, w.commit, w.push, w.clean, w.stepRepair} {
				step(n)
			}
		}
		if round == 300 {
			w.fail("the partition does not heal: the leader has damage at %v", l.damage())
		}
	}
	for _, n := range w.nodes {
		if got, want := tableOf(n.consume(n.end())).values(), tableOf(l.consume(l.end())).values(); got != want {
			w.fail("K13: node %d has the values %v, its leader %v", n.id, got, want)
		}
	}
}
