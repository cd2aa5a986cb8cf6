package core

import "slices"

// Timing of the ISR. Removing a member is always safe, so it is quick.
const (
	// silentMs is how long a disconnected or silent follower stays in the ISR.
	silentMs = 1500
	// lagMs is how long a responsive follower may lag behind the leader's log. It corresponds to Kafka's replica.lag.time.max.ms.
	lagMs = 5000
	// receivingLagMs is how long it may lag while it keeps acknowledging the pieces of a large batch.
	receivingLagMs = 30_000
)

// Proposal is a change of the ISR that is proposed to the controller. It is retried unchanged until the
// metadata shows a newer partition epoch or the controller definitely refuses it (R6).
type Proposal struct {
	LeaderEpoch    int32
	PartitionEpoch int32
	ISR            []int32
	// BrokerEpochs identify the incarnations that were measured, in the order of ISR.
	BrokerEpochs []int64
	// Lost are members of the ISR or ELR that leave both, because they lack acknowledged records.
	Lost []int32
	// Resign: the leader leaves the ISR, and another member becomes the leader.
	Resign bool
	// HandOver: To, a member of the ISR that has the whole log, becomes the leader in a new epoch (G20).
	HandOver bool
	To       int32
	// Yield: To, a member of the ISR that this leader cannot reach, becomes the leader in a new epoch (H6).
	// Withdrawn asks the controller to refuse that. It is the only field that may change, in Propose.
	Yield, Withdrawn bool

	view  *View   // in which the leader resigned: a refusal says nothing about a newer one
	added []int32 // not in the committed ISR: they count for the high watermark until the outcome is known
}

// Propose returns the change of the ISR that is needed now, or nil. A pending proposal is returned again.
func (c *Leader) Propose(nowMs int64) *Proposal {
	if c.pending != nil {
		c.reconsiderYield(nowMs)
		return c.pending
	}
	if c.pending = c.resignation(); c.pending != nil || c.unusable {
		return c.pending
	}
	if c.HandOverDue(nowMs) {
		c.pending = c.handOverProposal()
		return c.pending
	}
	c.considerSlow(nowMs)
	c.considerCutOff(nowMs)
	if !c.changes(nowMs) {
		c.pending = c.yieldProposal(nowMs)
		return c.pending
	}
	v := c.view
	isr := make([]int32, 0, len(v.Members))
	var added, lost []int32
	for _, id := range v.ISR {
		if !c.leaves(id, nowMs) {
			isr = append(isr, id)
		}
	}
	for i := range c.followers {
		f := &c.followers[i]
		if c.joins(f, nowMs) {
			isr = append(isr, f.id)
			added = append(added, f.id)
		}
		if f.lost && v.Counts(f.id) {
			lost = append(lost, f.id)
		}
	}
	c.pending = &Proposal{LeaderEpoch: v.LeaderEpoch, PartitionEpoch: v.PartitionEpoch, ISR: isr, Lost: lost, added: added}
	c.pending.BrokerEpochs = c.measured(isr)
	return c.pending
}

// changes reports whether a replica should leave the ISR or ELR, or join the ISR.
func (c *Leader) changes(nowMs int64) bool {
	for _, id := range c.view.ISR {
		if c.leaves(id, nowMs) {
			return true
		}
	}
	for i := range c.followers {
		if f := &c.followers[i]; c.joins(f, nowMs) || f.lost && c.view.Counts(f.id) {
			return true
		}
	}
	return false
}

// Pending reports whether the outcome of a proposal is unknown.
func (c *Leader) Pending() bool { return c.pending != nil }

// measured returns the broker epochs of the incarnations that were measured, and those of the view for the
// others.
func (c *Leader) measured(isr []int32) []int64 {
	epochs := make([]int64, len(isr))
	for i, id := range isr {
		if m := c.view.Member(id); m != nil {
			epochs[i] = m.BrokerEpoch
		}
		if f := c.follower(id); f != nil && f.match >= 0 && !c.view.InISR(id) {
			epochs[i] = f.brokerEpoch
		}
	}
	return epochs
}

// leaves reports whether a member should leave the ISR.
func (c *Leader) leaves(id int32, nowMs int64) bool {
	if id == c.self || c.keeps(id, nowMs) {
		return false
	}
	return c.lagging(id, nowMs) || c.stillSlow(id) && !c.needsSlow
}

// lagging reports whether a follower has lost records, is silent, or has not had the whole log for too long.
func (c *Leader) lagging(id int32, nowMs int64) bool {
	f := c.follower(id)
	switch {
	case f == nil:
		return true
	case f.lost:
		return true
	case nowMs-f.heardMs > silentMs:
		return true
	}
	return nowMs-f.caughtUpMs > f.allowedLagMs(nowMs) && f.match < c.log.End()
}

// allowedLagMs returns how long the follower may lag. One batch may need longer than lagMs on a slow link.
func (f *followerState) allowedLagMs(nowMs int64) int64 {
	if f.receivingMs != 0 && nowMs-f.receivingMs <= lagMs {
		return receivingLagMs
	}
	return lagMs
}

// Receiving records that an incarnation of a follower has acknowledged a piece of this partition's next batch.
func (c *Leader) Receiving(id int32, brokerEpoch, nowMs int64) {
	if f := c.follower(id); f != nil && f.brokerEpoch == brokerEpoch {
		f.receivingMs = nowMs
	}
}

// joins reports whether a follower should join the ISR now. One that hangs may have all committed records, and would
// otherwise leave and join with every tick.
func (c *Leader) joins(f *followerState, nowMs int64) bool {
	return !c.view.InISR(f.id) && c.caughtUp(f) && !c.lagging(f.id, nowMs) && !c.KeptOut(f.id)
}

// Lost reports whether a follower must leave the ISR or ELR, because it lacks acknowledged records (R8).
func (c *Leader) Lost(id int32) bool {
	f := c.follower(id)
	return f != nil && f.lost && c.view.Counts(id)
}

// anyLost reports whether Lost is true for any follower.
func (c *Leader) anyLost() bool {
	return slices.ContainsFunc(c.followers, func(f followerState) bool { return f.lost && c.view.Counts(f.id) })
}

// Wanted reports whether a follower may join the ISR.
func (c *Leader) Wanted(id int32) bool {
	f := c.follower(id)
	return f != nil && c.caughtUp(f) && !c.KeptOut(id)
}

// Awaits reports whether the high watermark waits for a follower or is about to: it is in the ISR, is proposed for it, or may join it.
func (c *Leader) Awaits(id int32) bool {
	return c.view.InISR(id) || c.pending != nil && slices.Contains(c.pending.added, id) || c.Wanted(id)
}

// caughtUp reports whether a follower may join the ISR: it has all records that it needs, and the producer
// table (K6).
func (c *Leader) caughtUp(f *followerState) bool {
	return c.hasRecords(f) && (f.producers || !c.view.HandsProducers)
}

// hasRecords reports whether a follower has all committed records, and everything that the log had when the
// epoch began.
func (c *Leader) hasRecords(f *followerState) bool {
	m := c.view.Member(f.id)
	if m == nil || m.Away || f.lost || !f.connected || f.brokerEpoch != m.BrokerEpoch {
		return false
	}
	return f.logStart >= c.needStart && f.match >= c.hw && f.match >= c.start
}

// Rejected ends a proposal that the controller has definitely refused: no copy of it was, or will be,
// accepted. A refusal because of a stale partition epoch is not definite: an earlier copy of the proposal may
// have caused the newer epoch.
func (c *Leader) Rejected(p *Proposal) {
	if c.pending == p {
		c.yieldEnded(p.ISR)
		c.pending = nil
		if p.Resign {
			c.resignRefused = p.view
		}
		if p.HandOver {
			c.handOver = nil
		}
	}
}

// Heard records when a follower last sent anything on its stream.
func (c *Leader) Heard(id int32, heardMs, nowMs int64) {
	if f := c.follower(id); f != nil && f.connected {
		f.heardMs = max(f.heardMs, heardMs)
		c.noteCaughtUp(f, nowMs)
	}
}

// Forgive shifts the times from which followers count as silent or lagging by gapMs, because the leader
// itself was not running.
func (c *Leader) Forgive(gapMs, nowMs int64) {
	if c.cutOff.keptMs != 0 {
		c.cutOff.keptMs = min(c.cutOff.keptMs+gapMs, nowMs)
	}
	for i := range c.followers {
		f := &c.followers[i]
		f.heardMs, f.caughtUpMs, f.markMs = min(f.heardMs+gapMs, nowMs), min(f.caughtUpMs+gapMs, nowMs), min(f.markMs+gapMs, nowMs)
	}
}
