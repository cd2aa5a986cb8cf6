package sim

import (
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	replicacore "github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// This file adds leaders that are cut off (H6) or resign, and followers that count as slow (H7), to the random events of profiles that
// give pvHalfWork a weight. It checks that the remedies are safe. plane_trials.go checks that they are timely.

// halfWork is the state of nodes that only half work.
type halfWork struct {
	yields      bool // the metadata.version lets leaders yield
	slowCommits bool // no majority of the voters has fast commits
	heartbeats  [3]int64
	arrived     map[proposalID]int64 // when a proposal to yield first reached a controller
	successors  map[leadership]int32 // of the leaders that have yielded
	slow        [3][]replicacore.Slow
	slowUntil   int64
}

type proposalID struct{ partition, partitionEpoch int32 }

type leadership struct{ partition, leaderEpoch int32 }

// halfWorks sets the weights under which followers are silent only if they are cut off.
func (w *plane) halfWorks() {
	w.half = halfWork{yields: true, arrived: map[proposalID]int64{}, successors: map[leadership]int32{}}
	w.weights[pvHalfWork], w.weights[pvPing], w.weights[pvTick], w.weights[pvCall], w.weights[pvDial] = 150, 200, 150, 150, 100
	w.weights[pvCut], w.weights[pvMin], w.weights[pvUnclean], w.weights[pvClean] = 0, 0, 0, 0
}

// halfWorkEvent delivers a heartbeat or, rarely, begins or ends a fault.
func (w *plane) halfWorkEvent() {
	m := w.machines[w.rng.IntN(len(w.machines))]
	r := w.anyLeader(w.rng.IntN(w.parts))
	switch n := w.rng.IntN(100); {
	case n < 2:
		w.reconnect()
	case n < 6 && r != nil:
		w.reconnect()
		w.separate(r.m, w.others(r.m)...)
	case n < 7:
		w.half.slowCommits = !w.half.slowCommits
	case n < 9 && r != nil && w.weights[pvBeat] > 0:
		w.trace("node %d finds damage in partition %d", r.m.id, r.p)
		r.leading.Resign(false)
		w.cutOff(r.m) // it sees the outcome late
	case n < 12 && r != nil && r.view.Member(m.id) != nil:
		w.half.slow[r.m.id] = []replicacore.Slow{{ID: m.id, BrokerEpoch: r.view.Member(m.id).BrokerEpoch, Still: n < 11}}
		w.half.slowUntil = w.now + 3000
	case m.up && !m.away:
		w.half.heartbeats[m.id] = w.now
	}
}

func (w *plane) others(m *machine) []*machine {
	return []*machine{w.machines[(m.id+1)%3], w.machines[(m.id+2)%3]}
}

// separate cuts the links between a machine and some others. All of them still reach the controller.
func (w *plane) separate(m *machine, others ...*machine) {
	for _, o := range others {
		w.trace("nodes %d and %d are separated", m.id, o.id)
		w.cut[m.id][o.id], w.cut[o.id][m.id] = true, true
	}
	for _, x := range w.open {
		if w.cut[x.from.id][x.to.id] {
			w.endSending(x)
			w.endReceiving(x)
		}
	}
}

func (w *plane) reconnect() {
	for i := range w.cut {
		clear(w.cut[i])
	}
}

// slowFor returns the followers that a machine takes for slow.
func (w *plane) slowFor(m *machine) []replicacore.Slow {
	if w.now > w.half.slowUntil {
		return nil
	}
	return w.half.slow[m.id]
}

// brokerLiveness is controller.Options.Liveness.
func (w *plane) brokerLiveness() controller.Liveness {
	l := controller.Liveness{Heartbeats: map[int32]time.Time{}, FastCommits: !w.half.slowCommits || w.o.Bugs&bugYieldsWhileAllSlow != 0}
	for id, at := range w.half.heartbeats {
		if w.o.Bugs&bugYieldsOnOldHeartbeats != 0 {
			at = w.now + 1
		}
		l.Heartbeats[int32(id)] = time.UnixMilli(at)
	}
	return l
}

// checkYield verifies the controller's conditions for a proposal to yield that has the result err. It returns what to do when that result
// is committed.
func (w *plane) checkYield(im *metadata.Image, c *metadata.ISRChange, err error) (committed func()) {
	h, id := &w.half, proposalID{c.Partition, c.PartitionEpoch}
	if !h.yields {
		w.fail("H6: the leader of partition %d proposes to yield, which the metadata.version does not allow", c.Partition)
		return func() {}
	}
	if _, ok := h.arrived[id]; !ok {
		h.arrived[id] = w.now
	}
	if err != nil {
		return func() {}
	}
	_, p := im.Partition(c.TopicID, c.Partition)
	alive := 0
	for _, other := range p.Replicas {
		if other != p.Leader && im.InService(other) && h.heartbeats[other] > h.arrived[id] {
			alive++
		}
	}
	switch {
	case h.slowCommits:
		w.fail("H8: node %d yields partition %d while the commits of the voters are slow", p.Leader, c.Partition)
	case alive < im.MinISR(planeTopic, len(p.Replicas)) || h.heartbeats[c.To] <= h.arrived[id]:
		w.fail("H6: node %d yields partition %d to %d, and %d replicas have sent a heartbeat since it asked", p.Leader, c.Partition, c.To, alive)
	}
	return func() {
		w.Some.Yielded++
		h.successors[leadership{c.Partition, c.LeaderEpoch}] = c.To
	}
}

// checkYielded verifies that a leader that has yielded acknowledges with acks=1 only what its successor has.
func (w *plane) checkYielded(r *preplica, pr *produce) {
	if to, ok := w.half.successors[leadership{int32(r.p), pr.epoch}]; ok && r.leading.Progress(to).Match < pr.end {
		w.fail("H6: node %d acknowledges offset %d of partition %d with acks=1 after it has yielded to %d, which lacks it", r.m.id, pr.end-1, r.p, to)
	}
}
