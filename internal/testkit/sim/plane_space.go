package sim

import replicacore "github.com/chronik-io/chronik/internal/cluster/replica/core"

// This file simulates followers whose disks are full (F1). It is active in seeds that give pvSpace a weight.

// spaceEvent fills or frees a machine's disk, or ends the pause of the partitions that it has refused.
func (w *plane) spaceEvent(m *machine) {
	if w.rng.IntN(4) == 0 {
		m.limited, m.room = w.rng.IntN(3) == 0, w.rng.IntN(4)
		w.trace("node %d: space limited %v, to %d records", m.id, m.limited, m.room)
		return
	}
	for _, x := range w.open {
		if x.to == m {
			x.endPause()
		}
	}
}

// takeRoom reports whether the disk has room for one more pushed record, and counts it.
func (m *machine) takeRoom() bool {
	m.room--
	return !m.limited || m.room >= 0
}

// endPause reports the partitions as ready that were refused for lack of space.
func (x *stream) endPause() {
	x.readies, x.paused = append(x.readies, x.paused...), nil
}

// refuseForSpace ends a part that continues the log, but does not fit on the disk. The results are those of receive.
func (w *plane) refuseForSpace(x *stream, r *preplica, pt *part) (*replicacore.Refusal, bool) {
	w.Some.RefusedForSpace++
	p, end := pt.push, r.log.End()
	switch w.o.Bugs {
	case bugFullKeepsStart:
		p.LogStart = 0
	case bugFullKeepsPoints:
		p.Compacted = false
	case bugFullVerifiesAll:
		end = p.Base + int64(len(pt.recs))
	}
	w.adopt(r, &p, end)
	switch w.o.Bugs {
	case bugFullAcks:
		return nil, true
	case bugFullEndsStream:
		w.endReceiving(x)
		return nil, false
	case bugFullNeverReady:
	default:
		x.paused = append(x.paused, answer{kind: answerReady, p: r.p})
	}
	return &replicacore.Refusal{NotReady: true, Full: true}, true
}

// runSpaceTrial begins with the healthy cluster at the end of a run. One follower of partition 0 falls behind with a full disk, and the
// other one is idle. Both must learn what they may delete, on the streams that they have.
func (w *plane) runSpaceTrial() {
	settle := func() {
		for i := 0; i < 15 && w.failure == ""; i++ {
			w.step, w.now = w.step+1, w.now+700
			w.round()
		}
	}
	settle() // a hand-over may be in progress
	l, streams := w.leaderOf(0), w.streams
	if l == nil {
		return
	}
	followers := w.others(l.m)
	followers[0].limited, followers[0].room = true, 0
	for range 3 {
		w.lastProduce(0)
	}
	settle()
	if w.weights[pvClean] > 0 {
		w.clean(l)
		settle()
	}
	w.moveStart(l)
	settle()
	if !l.leads || w.streams != streams {
		w.fail("F1: the full disk of node %d has ended a stream or a leadership", followers[0].id)
		return
	}
	for _, m := range followers {
		r := m.replicas[0]
		if have, want := r.following.Points(w.now), l.leading.Points(w.now); r.log.start < l.log.start || have.Differ(want) {
			w.fail("F1: node %d (full: %v) has the start %d and the points %+v; its leader has %d and %+v", m.id, m.limited, r.log.start, have, l.log.start, want)
		}
	}
	if w.failure == "" {
		w.liveness()
	}
}
