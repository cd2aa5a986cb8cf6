package replica

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica/core"
)

// This file measures the nodes that follow this one, and reports those that are slow (H7) or silent (H6).

// silentAfter is the time without an answer from which a node counts as silent. A busy catch-up stream has one per aliveEvery.
const silentAfter = 2 * aliveEvery

// pace is what this node knows about the speed of its own commits and of its followers' nodes.
type pace struct {
	troubles  atomic.Pointer[[]chronikapi.Trouble] // as of the last period
	measuring atomic.Bool                          // commit is running, or about to

	mu     sync.Mutex // guards commit; no other lock is acquired while it is held
	commit core.Delay

	// Owned by runISR.
	judge    core.Pace
	judgedMs int64           // when the period began
	slow     []core.Slow     // replaced, never modified
	silentMs map[int32]int64 // by node: for how long it has been silent, without pauses of this process; bound: the senders
}

// Troubles returns the followers that are silent or slow although they are in service, and this node if its own commits are slow. The slice
// must not be modified.
func (s *Set) Troubles() []chronikapi.Trouble {
	if all := s.pace.troubles.Load(); all != nil {
		return *all
	}
	return nil
}

// measureCommit starts to measure the commit of the records that are being pushed, unless another one is being measured.
func (s *Set) measureCommit() {
	p := &s.pace
	if p.measuring.Load() {
		return
	}
	seq := s.o.Store.LastSeq()
	p.mu.Lock()
	p.commit.Begin(seq, s.nowMs())
	p.measuring.Store(true)
	p.mu.Unlock()
	s.endCommitMeasurement() // the commit may have completed already
}

// endCommitMeasurement ends the measurement if its commit is durable.
func (s *Set) endCommitMeasurement() {
	p := &s.pace
	if !p.measuring.Load() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.commit.Done(s.o.Store.DurableSeq(), s.nowMs())
	p.measuring.Store(p.commit.Running())
}

// takeDelay ends a period of d. If this process was paused, it discards the measurements.
func takeDelay(d *core.Delay, nowMs int64, paused bool) int64 {
	if paused {
		d.Forgive()
	}
	return d.Take(nowMs)
}

// ackDelay returns the delay of the node's acks in the period that ends.
func (s *sender) ackDelay(nowMs int64, paused bool) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.session == nil {
		return core.NoDelay
	}
	return takeDelay(&s.session.delay, nowMs, paused)
}

func (s *Set) allSenders() []*sender {
	s.peersMu.Lock()
	defer s.peersMu.Unlock()
	return slices.Collect(maps.Values(s.senders))
}

// watchPace judges the delays once per period, and reports whether ISRs may have to change. A period in which this process was paused does
// not count (H8).
func (s *Set) watchPace(paused bool) bool {
	p, now, im := &s.pace, s.nowMs(), s.throttles.image.Load()
	if im == nil || !paused && now-p.judgedMs < core.PaceMs {
		return false
	}
	p.judgedMs = now
	p.mu.Lock()
	ownMs := takeDelay(&p.commit, now, paused)
	p.measuring.Store(p.commit.Running())
	p.mu.Unlock()
	var readings []core.Reading
	silentMs := map[int32]int64{}
	for _, x := range s.allSenders() {
		if im.InService(x.node) && x.silentFor(silentAfter) {
			silentMs[x.node] = max(silentAfter.Milliseconds(), p.silentMs[x.node]+core.PaceMs)
		}
		if b := im.Broker(x.node); b != nil && x.class == peer.ClassLive {
			r := core.Reading{ID: x.node, BrokerEpoch: b.Epoch, DelayMs: x.ackDelay(now, paused)}
			if b.Fenced { // it is in no ISR, for a cause that the controller reports
				r.DelayMs = core.NoDelay
			}
			readings = append(readings, r)
		}
	}
	if paused {
		return false
	}
	p.judge.Judge(ownMs, readings)
	before := p.slow
	p.slow, p.silentMs = p.judge.SlowFollowers(), silentMs
	s.logSlow(before, p.slow)
	s.publishTroubles()
	return len(before)+len(p.slow) > 0
}

// logSlow logs the nodes that have become slow, and those whose probation has ended.
func (s *Set) logSlow(before, after []core.Slow) {
	has := func(all []core.Slow, id int32) bool {
		return slices.ContainsFunc(all, func(x core.Slow) bool { return x.ID == id })
	}
	for _, x := range after {
		if !has(before, x.ID) {
			s.log.Warn("follower is slow: it leaves the ISRs that do not need it", "node", x.ID, "delay_ms", x.DelayMs, "probation_ms", x.ReturnsInMs)
		}
	}
	for _, x := range before {
		if !has(after, x.ID) {
			s.log.Info("slow follower may join ISRs again", "node", x.ID)
		}
	}
}

func (s *Set) publishTroubles() {
	p, self := &s.pace, s.o.NodeID
	var all []chronikapi.Trouble
	if x, slow := p.judge.SlowLeader(); slow {
		all = append(all, chronikapi.Trouble{Cause: chronikapi.TroubleSlowLeader, NodeID: self, ForMs: x.ForMs, DelayMs: x.DelayMs})
	}
	for _, x := range p.slow {
		t := chronikapi.Trouble{Cause: chronikapi.TroubleSlowFollower, NodeID: x.ID, Peer: self, ForMs: x.ForMs, DelayMs: x.DelayMs, Excluded: s.keepsOut(x.ID)}
		if t.Excluded && !x.Still {
			t.ReturnsInMs = x.ReturnsInMs
		}
		all = append(all, t)
	}
	for node, ms := range p.silentMs {
		if ms >= core.CutOffMs {
			all = append(all, chronikapi.Trouble{Cause: chronikapi.TroubleCutOff, NodeID: self, Peer: node, ForMs: ms})
		}
	}
	slices.SortFunc(all, func(a, b chronikapi.Trouble) int {
		return cmp.Or(cmp.Compare(a.Cause, b.Cause), cmp.Compare(a.NodeID, b.NodeID), cmp.Compare(a.Peer, b.Peer))
	})
	p.troubles.Store(&all)
}

// keepsOut reports whether a slow node is kept out of the ISR of any partition that this node leads.
func (s *Set) keepsOut(node int32) bool {
	return slices.ContainsFunc(s.All(), func(r *Replica) bool {
		if !r.leads.Load() {
			return false
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.leading != nil && r.leading.KeptOut(node) && !r.view.InISR(node)
	})
}
