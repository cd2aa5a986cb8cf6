package sim

import (
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/session"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// This file simulates R18: heartbeats confirm the leadership of brokers, the controller fences running brokers only after silence, and
// clients request the end offset of the log from every node that believes it leads. It is active in profiles that give pvBeat a weight. In
// the others brokers may be fenced at any time, so nothing is confirmed.

// beat is a heartbeat, or its answer, in flight.
type beat struct {
	from   *machine
	nonce  uint64
	sent   int64 // in milliseconds
	answer bool
	asked  int64 // when the controller asked its majority
	end    int64 // end offset of the controller's metadata log
}

const maxBeats = 30

// sessionState is a controller's state about the brokers.
type sessionState struct {
	ballot metalog.Ballot
	heard  map[int32]int64
}

// sessionAt returns the session state of a controller. It starts with the controller's ballot, at which all brokers count as just heard.
func (w *plane) sessionAt(at int) *sessionState {
	var ballot metalog.Ballot
	if w.full != nil {
		ballot = w.full.w.nodes[at].core.Promised()
	}
	s := w.sessions[at]
	if s == nil || s.ballot != ballot {
		s = &sessionState{ballot: ballot, heard: map[int32]int64{}}
		for _, m := range w.machines {
			s.heard[m.id] = w.now
		}
		w.sessions[at] = s
	}
	return s
}

// cutOff isolates a node from the controller, or reconnects it. At most one node is isolated, so that the others keep a majority.
func (w *plane) cutOff(m *machine) {
	away := !m.away && !slices.ContainsFunc(w.machines, func(o *machine) bool { return o.away })
	if m.away != away {
		m.away = away
		w.trace("node %d is cut off: %v", m.id, away)
	}
}

// mayFence reports whether a controller may fence a broker: its process has ended, or it has been silent for long enough.
func (w *plane) mayFence(m *machine, at int) bool {
	if w.weights[pvBeat] == 0 || !m.up {
		return true
	}
	return time.Duration(w.now-w.sessionAt(at).heard[m.id])*time.Millisecond > session.LeastSilence
}

// beatEvent sends a heartbeat, or delivers a heartbeat or an answer. Messages of an isolated node are delayed until it is reconnected,
// unless the controller that it reaches is isolated with it.
func (w *plane) beatEvent() {
	if m := w.machines[w.rng.IntN(len(w.machines))]; w.rng.IntN(3) == 0 {
		if m.up && m.registered && len(w.beats) < maxBeats {
			w.beats = append(w.beats, &beat{from: m, nonce: m.nonce, sent: w.now})
		}
		return
	}
	if len(w.beats) == 0 {
		return
	}
	i := w.rng.IntN(len(w.beats))
	b, at := w.beats[i], w.pickController()
	if at < 0 || b.from.away && (w.full == nil || w.full.followed(at)) {
		return
	}
	w.beats = append(w.beats[:i], w.beats[i+1:]...)
	switch {
	case !b.answer:
		w.takeBeat(b, at)
	case b.from.up && b.from.nonce == b.nonce && w.shows(b.from, b.end):
		asked := min(b.sent, b.asked)
		if w.o.Bugs&bugConfirmedFromAnswer != 0 {
			asked = w.now
		}
		b.from.confirmed.Renew(time.UnixMilli(asked))
	}
}

// takeBeat answers a heartbeat if a majority of the voters follows the controller.
func (w *plane) takeBeat(b *beat, at int) {
	w.sessionAt(at).heard[b.from.id] = w.now
	back := *b
	back.answer, back.asked, back.end = true, w.now, w.history.ends[w.history.head()]
	if w.full != nil {
		if !w.full.followed(at) {
			return
		}
		back.end = w.full.w.nodes[at].core.End()
	}
	w.beats = append(w.beats, &back)
}

// shows reports whether a machine has applied the metadata log up to the offset end.
func (w *plane) shows(m *machine, end int64) bool {
	if w.full == nil {
		return w.history.ends[m.view] >= end
	}
	return w.full.w.nodes[m.id].core.Commit() >= end && m.view >= w.full.version(end)
}

// followed reports whether a majority of the voters has promised nothing later than a controller's ballot.
func (f *fullMeta) followed(at int) bool {
	core := f.w.nodes[at].core
	voters, count := core.VotersInForce(), 0
	for _, n := range f.w.nodes {
		if n.core != nil && voters.Has(n.disk.member) && n.core.Promised() == core.Promised() {
			count++
		}
	}
	return count >= voters.Majority()
}

// askEnd requests the end offset of the log from a node that believes it leads. No committed record may be at or above the returned
// offset.
func (w *plane) askEnd(m *machine) {
	for _, r := range m.replicas {
		if r == nil || !r.leads || r.leading.MayBeReplaced() {
			continue
		}
		if !m.confirmed.Holds(time.UnixMilli(w.now)) && w.o.Bugs&bugSpeaksUnconfirmed == 0 {
			w.Some.Unconfirmed++
			continue
		}
		w.Some.Confirmed++
		if n := int64(len(w.checks[r.p].committed)); r.log.End() < n {
			w.fail("R18: node %d says in epoch %d that partition %d ends at %d; %d are committed", m.id, r.view.LeaderEpoch, r.p, r.log.End(), n)
		} else if n > 0 && w.checks[r.p].committed[n-1].by > r.view.LeaderEpoch {
			w.fail("R18: node %d says in epoch %d where partition %d ends; a later leader has committed records", m.id, r.view.LeaderEpoch, r.p)
		}
	}
}
