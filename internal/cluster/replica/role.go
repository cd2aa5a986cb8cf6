package replica

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
)

// This file changes a replica's role when the metadata of its partition changes.

// update applies the partition's state in a new image. leads is whether this node may lead now. follows
// reports that the replica must be announced to its leader: it follows in a new epoch, or may now be rebuilt.
func (r *Replica) update(v *core.View, leads bool) (follows bool, err error) {
	r.mu.Lock()
	old := r.view
	newEpoch := old == nil || old.LeaderEpoch != v.LeaderEpoch || leaderOf(old) != v.Leader
	counted := old != nil && old.Counts(r.set.o.NodeID) && !v.Counts(r.set.o.NodeID)
	r.renewing = newEpoch && leads && r.renewedBy(v)
	changed := newEpoch || r.leads.Load() != leads
	var lost, lostOwn *Waiter
	if changed {
		if newEpoch && r.leading != nil {
			r.handed = handed{epoch: r.leading.Epoch(), end: r.leading.HandedOver(v), committed: r.leading.HighWatermark()}
		}
		r.leads.Store(false) // ends appends of the old epoch
		if !r.renewing {
			lost, lostOwn = r.all.takeAll(), r.own.takeAll()
			r.ledSince = v.LeaderEpoch
		}
	}
	if self := r.set.o.NodeID; leaderOf(old) == self && v.Leader != self {
		r.ledUntil.Store(max(1, r.set.since()))
	}
	r.view = v
	r.settleTurns()
	r.leader.Store(v.Leader)
	r.epoch.Store(v.LeaderEpoch)
	r.mu.Unlock()
	finish(lost, ErrNotLeader)
	finish(lostOwn, ErrNotLeader)
	if r.log == nil {
		return false, nil
	}
	prepared := false
	if err = r.prepareStored(v, newEpoch, leads); err == nil && v.Mirror != nil {
		prepared, err = r.prepareMirror(v)
	}
	if err == nil {
		follows, err = r.takeRole(v, newEpoch || prepared, leads)
	}
	r.endRenewal()
	if err != nil {
		r.wakeFetches() // it no longer leads
		return false, err
	}
	r.mu.Lock()
	var short *Waiter
	r.settleTurns()
	all := r.advanceLocked()
	if !r.enoughLocked() {
		short = r.all.takeAll() // it is unknown whether they will be committed
	}
	r.wakeLocked()
	r.mu.Unlock()
	finish(all, nil)
	finish(short, ErrNotEnoughReplicasAfterAppend)
	return follows || counted && (r.corruptAt.Load() != 0 || r.log.Withdrawn()), nil // a damaged log may be rebuilt now
}

// renewedBy reports whether this process, which leads, also leads in the next leader epoch, as after the end of
// a reassignment. It keeps its whole log, so its producers need not resend what was appended before. mu is held.
func (r *Replica) renewedBy(v *core.View) bool {
	return r.leads.Load() && r.leading != nil && r.view.Leader == v.Leader && r.view.LeaderEpoch+1 == v.LeaderEpoch
}

// endRenewal continues the waits after this process has begun its next leader epoch, or ends them if it could not.
func (r *Replica) endRenewal() {
	r.mu.Lock()
	if !r.renewing {
		r.mu.Unlock()
		return
	}
	r.renewing = false
	var own, lost, lostOwn *Waiter
	if r.leads.Load() {
		own = r.own.takeUpTo(min(r.log.DurableEnd(), r.leading.AckLimit()))
	} else {
		lost, lostOwn = r.all.takeAll(), r.own.takeAll()
	}
	r.mu.Unlock()
	finish(own, nil)
	finish(lost, ErrNotLeader)
	finish(lostOwn, ErrNotLeader)
}

// takeRole makes this node the leader or a follower, as in the view. An isolated leader keeps its state, and
// continues with it in the same epoch, pending proposals included.
func (r *Replica) takeRole(v *core.View, newEpoch, leads bool) (follows bool, err error) {
	self := r.set.o.NodeID
	r.mu.Lock()
	kept := !newEpoch && r.leading != nil && v.Leader == self && r.leading.Epoch() == v.LeaderEpoch
	if kept {
		now := r.set.nowMs()
		r.leading.Follow(v, now)
		r.connectAll(v, now)
		r.leads.Store(leads && !r.leading.Unusable())
		r.markLinks()
	}
	r.mu.Unlock()
	switch {
	case kept:
		return false, nil
	case leads:
		if err := r.begin(v); err != nil {
			return false, fmt.Errorf("lead %s-%d in epoch %d: %w", r.Topic(), r.id.Partition, v.LeaderEpoch, err)
		}
		return false, nil
	}
	if err := r.follow(v); err != nil {
		return false, fmt.Errorf("follow %s-%d in epoch %d: %w", r.Topic(), r.id.Partition, v.LeaderEpoch, err)
	}
	return newEpoch, nil
}
