package core

import "slices"

// This file contains the cores' handling of damaged logs (R16) and of the log start (R14).

// fault marks a follower's log as damaged: the follower must leave the ISR, and nothing is pushed to it.
// repair: the follower asks to be rebuilt.
func (f *followerState) fault(repair bool) {
	f.match, f.next, f.logStart = -1, -1, -1
	f.reset, f.lost, f.faulty, f.repair = false, true, true, repair
}

// Repairs returns the followers that are waiting to be rebuilt and are eligible: they are in neither ISR nor ELR.
func (c *Leader) Repairs() []int32 {
	var ids []int32
	for i := range c.followers {
		if f := &c.followers[i]; f.faulty && f.repair && f.connected && !c.view.Counts(f.id) {
			ids = append(ids, f.id)
		}
	}
	return ids
}

// Repair makes a follower reset its log to the leader's log start; current is the last frame begun on its
// stream. The caller must have read the local log from there to the high watermark, to verify that it has
// everything that the follower discards.
func (c *Leader) Repair(id int32, current uint64) bool {
	if !slices.Contains(c.Repairs(), id) {
		return false
	}
	f := c.follower(id)
	f.faulty, f.repair, f.guess = false, false, false
	f.resume, f.next, f.reset = current, c.log.Start(), true
	return true
}

// Resign records that the local log is damaged, so that another member of the ISR should lead if one can.
// unusable: this replica cannot serve anything.
func (c *Leader) Resign(unusable bool) { c.resign, c.unusable = true, c.unusable || unusable }

// Recovered records that the local log is intact again. A resignation that was proposed already runs its course (F7).
func (c *Leader) Recovered() { c.resign, c.resignRefused = c.unusable, nil }

// Unusable reports whether this leader can only resign.
func (c *Leader) Unusable() bool { return c.unusable }

// resignation returns a proposal to make another replica the leader; nil if none is needed or no replica can.
func (c *Leader) resignation() *Proposal {
	v := c.view
	if !c.resign || c.resignRefused == v {
		return nil
	}
	p := &Proposal{LeaderEpoch: v.LeaderEpoch, PartitionEpoch: v.PartitionEpoch, Resign: true, view: v}
	live := false
	for _, id := range v.ISR {
		f := c.follower(id)
		switch {
		case f == nil: // the leader
			continue
		case f.lost:
			p.Lost = append(p.Lost, id)
			continue
		}
		p.ISR = append(p.ISR, id)
		m := v.Member(id)
		live = live || m != nil && !m.Away
	}
	if !live {
		return nil
	}
	p.BrokerEpochs = c.measured(p.ISR)
	return p
}

// RequireStart records that a client may have seen log start n: the next leader must have it.
func (c *Leader) RequireStart(n int64) { c.needStart = max(c.needStart, n) }

// AckStart records that an incarnation of a follower has persisted log start n, and reports whether that is
// new.
func (c *Leader) AckStart(id int32, brokerEpoch, n int64) bool {
	f := c.follower(id)
	if f == nil || f.brokerEpoch != brokerEpoch || n <= f.logStart || f.faulty {
		return false
	}
	f.logStart = n
	return true
}

// StartAdopted reports whether every replica that may be elected has log start n: the ISR and its proposed
// additions. While the ISR has fewer than min.insync.replicas members, other replicas may be elected.
func (c *Leader) StartAdopted(n int64) bool {
	if len(c.view.ISR) < c.view.MinISR {
		return false
	}
	has := func(id int32) bool {
		f := c.follower(id)
		return id == c.self || f != nil && f.logStart >= n
	}
	for _, id := range c.view.ISR {
		if !has(id) {
			return false
		}
	}
	return c.pending == nil || !slices.ContainsFunc(c.pending.added, func(id int32) bool { return !has(id) })
}

// Faulty marks the local log as damaged: the follower accepts nothing until the leader resets the log.
func (f *Follower) Faulty() { f.faulty, f.verified = true, -1 }

// Renewed records that the local log was reset.
func (f *Follower) Renewed() { f.faulty, f.verified = false, -1 }

// IsFaulty reports whether the local log is damaged.
func (f *Follower) IsFaulty() bool { return f.faulty }
