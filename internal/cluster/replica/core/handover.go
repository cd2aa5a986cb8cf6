package core

import (
	"math"
	"slices"
)

// This file contains the leader's side of a hand-over to another replica (G20): a planned change of leader
// loses no acknowledged record, not even with acks=1.

const (
	// holdMs is how long clients' appends are held for a hand-over, at most.
	holdMs = 1000
	// settleMs is how long a hand-over waits for in-sync replicas that are slower than its target. Until they
	// have everything, producers with acks=all get no response, and would have to resend to the next leader
	// what is already in its log.
	settleMs = 200
	// recentMs: among replicas that had the whole log this recently, the first in replica order is preferred.
	recentMs = 1000
)

// AnyReplica lets the leader choose the target of a hand-over.
const AnyReplica int32 = -1

// handOver is a planned change of leader that the leader is preparing. Meanwhile, a record is acknowledged
// with acks=1 only if the target has it too. There are two stages: the target approaches the log's end, then
// clients' appends are held until it has reached the end.
type handOver struct {
	to     int32
	any    bool  // the leader chose the target, and may choose another until it is proposed
	prefer int32 // with any: the target whenever it has reached end; AnyReplica for none
	end    int64 // the end that the target must reach to complete the stage
	heldMs int64 // when the second stage began; 0 if it has not
	had    int64 // the target's end when it was proposed
}

// HandOver starts to hand the partition over to an in-sync replica, or AnyReplica, and reports whether that
// is possible. A hand-over that is already in progress continues.
func (c *Leader) HandOver(to int32, nowMs int64) bool {
	if c.handOver != nil {
		return true
	}
	choose := to == AnyReplica
	if choose {
		to = c.successor(nowMs)
	}
	if c.resign || c.unusable || c.Yielding() || !c.mayLead(to) {
		return false
	}
	c.handOver = &handOver{to: to, any: choose, prefer: AnyReplica, end: c.log.End()}
	return true
}

// HandOverToAny is HandOver to AnyReplica, but the preferred replica becomes the target if it keeps up (Z5).
func (c *Leader) HandOverToAny(prefer int32, nowMs int64) bool {
	if !c.HandOver(AnyReplica, nowMs) {
		return false
	}
	c.handOver.prefer = prefer
	return true
}

// HandingOver reports whether a hand-over is in progress.
func (c *Leader) HandingOver() bool { return c.handOver != nil }

// MayBeReplaced reports whether the controller may have made another replica the leader already, as this leader asked it to: by a
// hand-over, by yielding or by resigning.
func (c *Leader) MayBeReplaced() bool {
	return c.pending != nil && (c.pending.HandOver || c.pending.Yield || c.pending.Resign)
}

// mayLead reports whether a replica can become the leader: it is in sync, in service and connected.
func (c *Leader) mayLead(id int32) bool {
	f, m := c.follower(id), c.view.Member(id)
	return f != nil && m != nil && c.view.InISR(id) && !m.Away && f.connected && f.brokerEpoch == m.BrokerEpoch && !f.lost
}

// successor returns the next leader: the first replica, in replica order, that recently had the whole log,
// which keeps leaderships spread as they were placed; else the one that has most of it. It returns -1 if no
// replica can lead.
func (c *Leader) successor(nowMs int64) int32 {
	best, most := AnyReplica, int64(math.MinInt64)
	for i := range c.followers {
		f := &c.followers[i]
		if !c.mayLead(f.id) {
			continue
		}
		if nowMs-f.caughtUpMs <= recentMs {
			return f.id
		}
		if f.match > most {
			best, most = f.id, f.match
		}
	}
	return best
}

// retarget chooses another replica for a hand-over whose target lacks records that this one has. Otherwise a slow target
// could cause the loss of records that another replica has. It returns to the preferred replica when that has caught up.
func (c *Leader) retarget() {
	h := c.handOver
	for _, id := range [...]int32{h.prefer, h.to} {
		if c.mayLead(id) && c.counted(id) >= h.end {
			h.to = id
			return
		}
	}
	for i := range c.followers {
		if id := c.followers[i].id; c.mayLead(id) && c.counted(id) >= h.end {
			h.to = id
			return
		}
	}
}

// AckLimit returns the end up to which locally durable records may be acknowledged with acks=1. During a
// hand-over, and while MayBeReplaced, this is the next leader's end, because the new epoch may have begun without
// this leader's knowledge.
func (c *Leader) AckLimit() int64 {
	limit := int64(math.MaxInt64)
	if c.handOver != nil {
		limit = c.counted(c.handOver.to)
	}
	switch p := c.pending; {
	case p == nil:
	case p.Yield:
		limit = min(limit, c.counted(p.To))
	case p.Resign: // the controller chooses among them
		for _, id := range p.ISR {
			limit = min(limit, c.counted(id))
		}
	}
	return limit
}

// StepHandOver advances a hand-over and reports whether clients' appends must be held now; held is whether
// they are. When it first returns true, hold appends and call it again at once: the target needs everything
// that the log has then.
//
// A hand-over ends with the leader epoch. It ends without result if its target can no longer lead, or has not
// reached the log's end within holdMs. If it was proposed by then, appends resume, and it ends when the
// outcome is known.
func (c *Leader) StepHandOver(nowMs int64, held bool) (hold bool) {
	h := c.handOver
	if h == nil {
		return false
	}
	proposed := c.pending != nil && c.pending.HandOver
	if h.any && !proposed {
		c.retarget()
	}
	switch {
	case h.heldMs != 0 && nowMs-h.heldMs < holdMs && (proposed || c.mayLead(h.to)):
		return true
	case proposed:
		return false
	case h.heldMs != 0 || !c.mayLead(h.to):
		c.handOver = nil
		return false
	case c.counted(h.to) < h.end:
		return false
	case held:
		h.heldMs, h.end = nowMs, c.log.End()
	}
	return true
}

// GiveUpHandOver ends a hand-over without result. One that was already proposed ends when its outcome is
// known. Call StepHandOver next.
func (c *Leader) GiveUpHandOver(nowMs int64) {
	if h := c.handOver; h != nil {
		h.heldMs = nowMs - holdMs
	}
}

// HandOverDue reports whether the target has everything and can be proposed as leader. A replica that has
// lost records must leave the ISR first, because the next leader does not know about the loss (R8).
func (c *Leader) HandOverDue(nowMs int64) bool {
	h := c.handOver
	switch {
	case h == nil || h.heldMs == 0 || nowMs-h.heldMs >= holdMs || c.pending != nil || !c.mayLead(h.to):
		return false
	case c.anyLost():
		return false
	}
	return min(c.counted(h.to), c.durable) >= h.end && (c.hw >= h.end || nowMs-h.heldMs >= settleMs)
}

// HandedOver returns the known log end of the next view's leader if that view is the outcome of a hand-over,
// else 0.
func (c *Leader) HandedOver(next *View) int64 {
	if h := c.handOver; h != nil && next.Leader == h.to && next.LeaderEpoch == c.view.LeaderEpoch+1 {
		return h.had
	}
	return 0
}

// handOverProposal returns the proposal that makes the target the leader.
func (c *Leader) handOverProposal() *Proposal {
	v := c.view
	c.handOver.had = c.counted(c.handOver.to)
	p := &Proposal{LeaderEpoch: v.LeaderEpoch, PartitionEpoch: v.PartitionEpoch, ISR: slices.Clone(v.ISR), HandOver: true, To: c.handOver.to}
	p.BrokerEpochs = c.measured(p.ISR)
	return p
}
