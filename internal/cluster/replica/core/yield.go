package core

import "slices"

// This file contains the leader's side of H6. Followers that are silent to their leader may still reach each other. If the leader removed
// them from the ISR, the partition would stay below min.insync.replicas for as long as the cut lasts. So it keeps them, and then yields to
// one of them.

// CutOffMs is how long followers are silent before their leader yields.
const CutOffMs = 5000

// cutOff is a leader's state while silent followers are in its ISR.
type cutOff struct {
	keptMs int64 // since when it keeps them; 0 if it does not
	over   bool  // it does not yield: they leave the ISR as usual
}

// silent reports whether a follower has sent nothing for silentMs, and is not known to lack records.
func (c *Leader) silent(id int32, nowMs int64) bool {
	f := c.follower(id)
	return f != nil && !f.lost && nowMs-f.heardMs > silentMs
}

// considerCutOff decides whether silent members stay in the ISR: too few would remain without them, and the other replicas could continue
// without this leader.
func (c *Leader) considerCutOff(nowMs int64) {
	v := c.view
	if !v.Yields || c.silentSuccessor(nowMs) == nil {
		c.cutOff = cutOff{}
		return
	}
	remain, inService, reached := 1, 0, 1
	for i := range c.followers {
		f := &c.followers[i]
		if v.InISR(f.id) && !c.lagging(f.id, nowMs) || c.joins(f, nowMs) {
			remain++
		}
		if v.Member(f.id).Away {
			continue
		}
		inService++
		if f.connected && !f.faulty && nowMs-f.heardMs <= silentMs {
			reached++
		}
	}
	switch k := &c.cutOff; {
	case k.over || remain >= v.MinISR || inService < v.MinISR:
		k.keptMs = 0
	case k.keptMs == 0:
		k.keptMs = nowMs
	case c.keptLongEnough(nowMs) && reached >= v.MinISR: // enough followers are catching up with this leader
		*k = cutOff{over: true}
	}
}

// keptLongEnough reports whether this leader has seen the silence last. The time since a follower was heard is not enough: this process
// may not have been running.
func (c *Leader) keptLongEnough(nowMs int64) bool {
	return c.cutOff.keptMs != 0 && nowMs-c.cutOff.keptMs >= CutOffMs-silentMs
}

// keeps reports whether a member stays in the ISR although it is silent.
func (c *Leader) keeps(id int32, nowMs int64) bool {
	return c.cutOff.keptMs != 0 && c.silent(id, nowMs)
}

// silentSuccessor returns the silent member of the ISR that is in service and has most of the log, or nil.
func (c *Leader) silentSuccessor(nowMs int64) (best *followerState) {
	for i := range c.followers {
		f := &c.followers[i]
		if c.silent(f.id, nowMs) && c.view.InISR(f.id) && !c.view.Member(f.id).Away && (best == nil || f.match > best.match) {
			best = f
		}
	}
	return best
}

// yieldProposal returns the proposal that makes a silent member the leader, or nil if it is not due. Call it only if the ISR needs no other
// change: a replica that has lost records must leave first, because the next leader does not know about the loss (R8).
func (c *Leader) yieldProposal(nowMs int64) *Proposal {
	if !c.keptLongEnough(nowMs) || c.handOver != nil {
		return nil
	}
	v := c.view
	p := &Proposal{LeaderEpoch: v.LeaderEpoch, PartitionEpoch: v.PartitionEpoch, ISR: slices.Clone(v.ISR), Yield: true, To: c.silentSuccessor(nowMs).id}
	p.BrokerEpochs = c.measured(p.ISR)
	return p
}

// Yielding reports whether the outcome of a proposal to yield is unknown.
func (c *Leader) Yielding() bool { return c.pending != nil && c.pending.Yield }

// reconsiderYield withdraws a proposal to yield if the successor is heard again, or a replica turns out to have lost records. The proposal
// stays pending, because an earlier copy may still be accepted.
func (c *Leader) reconsiderYield(nowMs int64) {
	if c.Yielding() && (!c.silent(c.pending.To, nowMs) || c.anyLost()) {
		c.pending.Withdrawn = true
	}
}

// yieldEnded records that a proposal to yield has failed, and the ISR is isr. If that is the proposed one, the controller has refused.
// Otherwise another change came first, and the leader may propose again.
func (c *Leader) yieldEnded(isr []int32) {
	if c.Yielding() && slices.Equal(c.pending.ISR, isr) {
		c.cutOff = cutOff{over: !c.pending.Withdrawn}
	}
}
