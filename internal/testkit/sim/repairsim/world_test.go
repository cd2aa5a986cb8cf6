package repairsim

import (
	"fmt"
	"math/rand/v2"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

const (
	steps      = 500
	maxOffsets = 48
)

type node struct {
	log
	id          int32
	view        *core.View
	goal, purge int64   // the leader's clean point and purge point
	faulty      bool    // the process knows of its damage
	withdrawn   bool    // it stays faulty until it is rebuilt, also after a crash
	repair      *repair // in progress
	follower    *core.Follower
	// joined is the last leader epoch in which it has led or accepted a push. An unclean election
	// removes all others from the ISR.
	joined int32
}

func (n *node) leads() bool { return n.view.Leader == n.id }

type world struct {
	seeds.Run
	rng       *rand.Rand
	nodes     [3]*node
	view      *core.View // the controller's
	committed int64
	compacts  bool
	ids       int
	givenUp   map[int]bool // records that an operator has agreed to lose
	seen      map[string]int
	failure   string
}

// run runs one seed. It returns the first violation, and counts the situations that occurred.
func run(o seeds.Run) (failure string, seen map[string]int) {
	w := &world{Run: o, rng: rand.New(rand.NewPCG(o.Seed, 0)), givenUp: map[int]bool{}, seen: map[string]int{}}
	w.view, w.compacts = &core.View{Members: []core.Member{{ID: 0}, {ID: 1}, {ID: 2}}}, !w.oneIn(5)
	for i := range w.nodes {
		w.nodes[i] = &node{id: int32(i), view: w.view}
		w.nodes[i].startFollower()
	}
	var events []func(*node)
	weigh := func(event func(*node), weights ...int) {
		for range weights[w.rng.IntN(len(weights))] {
			events = append(events, event)
		}
	}
	weigh(w.produce, 20, 40)
	weigh(w.commit, 10)
	weigh(w.push, 8, 30)
	weigh(w.clean, 4, 16)
	weigh(w.learn, 3, 15)
	weigh(w.elect, 0, 2, 6)
	weigh(w.electUnclean, 0, 0, 2)
	weigh(w.crash, 1, 4)
	weigh(w.damage, 1, 3)
	weigh(w.stepRepair, 30, 60)
	if w.compacts && o.Seed%8 == 6 {
		w.failDuringCopy()
	}
	for i := 0; i < steps && w.failure == ""; i++ {
		events[w.rng.IntN(len(events))](w.nodes[w.rng.IntN(len(w.nodes))])
	}
	w.heal()
	return w.failure, w.seen
}

// failDuringCopy begins a run with what random events rarely reach: one follower has copied a part of
// the log before it was compacted, the other one after, and then one of them is elected uncleanly.
func (w *world) failDuringCopy() {
	l := w.leader()
	for range 4 + w.rng.IntN(8) {
		w.produce(l)
	}
	w.push(w.nodes[1])
	w.commit(l)
	l.goal = w.rng.Int64N(l.stable(l.hw) + 1)
	w.clean(l)
	w.push(w.nodes[2])
	elected := 1 + w.rng.IntN(2)
	other := w.nodes[3-elected]
	w.electUnclean(w.nodes[elected])
	w.abortOpen(w.leader())
	w.learn(other)
	w.push(other) // before later values hide a difference
}

// abortOpen aborts the open transactions of a leader.
func (w *world) abortOpen(l *node) {
	for p := 1; p <= producers; p++ {
		if l.openAt(p, l.end()) != none {
			w.write(l, batch{kind: abort, producer: p})
		}
	}
}

func (w *world) oneIn(n int) bool { return w.rng.IntN(n) == 0 }
func (w *world) leader() *node    { return w.nodes[w.view.Leader] }

func (w *world) fail(format string, args ...any) {
	if w.failure == "" {
		w.failure = fmt.Sprintf(format, args...)
	}
}

// note counts and traces what has happened to a node, and checks its log.
func (w *world) note(n *node, what string) {
	if w.seen[what]++; w.Trace != nil && w.failure == "" {
		w.Trace("node %d epoch %d %s: hw %d C %d V %d %v", n.id, n.view.LeaderEpoch, what, n.hw, n.clean, n.verbatim, n.slots)
	}
	w.check(n)
}

func (w *world) produce(n *node) {
	if !n.leads() || n.end() >= maxOffsets {
		return
	}
	w.ids++
	b := batch{kind: value, id: w.ids, key: w.rng.IntN(keys), producer: w.rng.IntN(producers + 1)}
	if b.producer != 0 && n.openAt(b.producer, n.end()) != none && !w.oneIn(3) {
		b.kind = commit + kind(w.rng.IntN(2))
	} else if w.oneIn(3) {
		b.kind = tombstone
	}
	w.write(n, b)
}

func (w *world) write(n *node, b batch) {
	n.append(slot{batch: b, written: b, epoch: n.view.LeaderEpoch, begins: w.oneIn(5)})
}

// commit raises the high watermark, which removes shorter followers from the ISR, and moves the points of compaction (K3, K5).
func (w *world) commit(n *node) {
	if n.view != w.view || !n.leads() {
		return
	}
	if n.hw, w.committed = n.end(), n.end(); !w.compacts {
		return
	}
	if n.goal = max(n.goal, n.clean); w.oneIn(2) {
		n.goal = max(n.goal, n.stable(n.hw)-1)
	}
	for _, f := range w.nodes {
		if f.view != w.view || f.common(&n.log) < f.end() || f.clean < n.clean {
			return
		}
	}
	n.purge = max(n.purge, n.clean)
}

// push copies some batches to a follower. A damaged one is rebuilt once the leader is intact (R16).
func (w *world) push(f *node) {
	l := w.nodes[f.view.Leader]
	if l == f || l.view != f.view || f.faulty && len(l.damage()) > 0 {
		return
	}
	p := core.Push{Leader: l.id, LeaderEpoch: l.view.LeaderEpoch, PrevEpoch: -1, Base: f.common(&l.log),
		Compacted: true, Points: core.Points{Verbatim: l.verbatim}}
	fits, _, err := f.follower.Check(&p, f.hw)
	switch {
	case err != nil:
		w.fail("node %d stops: %v", f.id, err)
		return
	case f.faulty:
		f.reset()
	case !fits && l.faulty:
		w.seen["a reset waits for a repair"]++
		return
	case !fits:
		w.seen["reset after an unclean election"]++
		f.reset()
	case p.Base < f.hw:
		w.fail("node %d truncates to %d, below its high watermark %d", f.id, p.Base, f.hw)
		return
	default:
		f.slots = f.slots[:p.Base]
	}
	for n := w.rng.IntN(12); n > 0 && f.end() < l.end() && !l.slots[f.end()].bad; n-- {
		if f.end() < l.verbatim {
			f.verbatim, f.basis = max(f.verbatim, l.verbatim), max(f.basis, l.basis)
		}
		s := l.slots[f.end()]
		s.begins = w.oneIn(5)
		f.append(s)
	}
	f.hw, f.goal, f.purge = max(f.hw, min(l.hw, f.end())), l.goal, l.purge
	f.follower.Verify(&p, f.end())
	f.joined = l.view.LeaderEpoch
	w.note(f, "copies")
	w.checkCaughtUp(f, l)
}

func (n *node) reset() {
	n.log, n.faulty, n.withdrawn, n.repair = log{}, false, false, nil
}

// startFollower gives the node a follower that has verified nothing.
func (n *node) startFollower() { n.follower = core.NewFollower(n.id, n.view, &n.log) }

func (w *world) clean(n *node) {
	if n.faulty = n.faulty || len(n.damage()) > 0; n.faulty || n.goal < max(n.clean, 1) || n.goal > n.stable(n.hw) {
		return
	}
	stop := n.goal
	if w.oneIn(4) { // the run is interrupted
		stop = n.segment(w.rng.Int64N(stop)).From
	}
	n.compact(n.goal, min(n.purge, n.goal), stop)
	w.note(n, "compacts")
}

func (w *world) learn(n *node) {
	if n.view != w.view {
		n.view, n.repair = w.view, nil
		n.follower.Follow(n.view)
	}
}

func (w *world) crash(n *node) {
	if n.repair != nil {
		w.seen["crash during a repair"]++
	}
	n.withdrawn = n.withdrawn && w.Mistake != "withdrawal-forgotten"
	n.faulty, n.repair = n.withdrawn, nil
	n.startFollower()
}

func (w *world) elect(n *node) {
	if !n.faulty && n.joined >= w.view.UncleanEpoch && n.end() >= n.basis && n.common(&w.leader().log) >= w.committed && n.hw <= w.committed {
		w.lead(n, w.view.UncleanEpoch)
	}
}

// electUnclean elects any copy. What an incomplete one lacks is lost, and the transactions that it
// has settled keep their outcome: its batches become the history that all replicas must agree on.
func (w *world) electUnclean(n *node) {
	incomplete := n.end() < n.basis
	if n.withdrawn || incomplete && n.halfway {
		return
	}
	if incomplete {
		for i := range n.slots {
			n.slots[i].written = n.slots[i].batch
		}
		n.basis = n.end()
		w.seen["an incomplete copy is elected"]++
	}
	w.committed = n.hw
	w.lead(n, w.view.LeaderEpoch+1)
	w.seen["unclean election"]++
}

func (w *world) lead(n *node, uncleanEpoch int32) {
	w.view = &core.View{Leader: n.id, LeaderEpoch: w.view.LeaderEpoch + 1, UncleanEpoch: uncleanEpoch, Members: w.view.Members}
	n.goal, n.purge = min(n.goal, n.end()), min(n.purge, n.end())
	w.learn(n)
	n.joined = w.view.LeaderEpoch
	n.startFollower()
	w.note(n, "leads")
}

// damage damages batches or a whole segment on a node, and often on others at the same offset.
func (w *world) damage(first *node) {
	at := w.rng.Int64N(first.hw + 1)
	for _, n := range w.nodes {
		if at >= n.hw || n != first && !w.oneIn(3) {
			continue
		}
		r, whole := core.Range{From: at, To: at + 1 + w.rng.Int64N(3)}, w.oneIn(2)
		if whole {
			r = n.segment(at)
		}
		for i := r.From; i < min(r.To, n.end()); i++ {
			n.slots[i].bad, n.slots[i].listLost = true, n.slots[i].listLost || whole
		}
		n.repair = nil // it fails when it reads the new damage
		w.note(n, "is damaged")
	}
}
