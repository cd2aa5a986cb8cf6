package core

import "slices"

// This file contains the cores' part of log compaction (K rules): the points that the leader decides, and the
// producer table that a follower takes over before it joins the ISR.

// Points are what a leader decides about compaction. Its pushes carry them for partitions that are, or were,
// compacted.
type Points struct {
	Clean    int64 // replicas keep only the latest record of each key below it
	Purge    int64 // below it they also remove tombstones; at most Clean
	Verbatim int64 // below it the leader's log may have gaps; from it on every batch is as it was written
	// NextPurge is the clean point of the leader's log that becomes the purge point next. The followers report
	// when their logs have reached it as well. At most Purge if there is none.
	NextPurge int64
	// WaitedMs is how long ago the last replica reached NextPurge; -1 if some replica has not.
	WaitedMs int64
}

// Differ reports whether the points differ in more than the time waited, so that followers need them.
func (p Points) Differ(o Points) bool {
	if (p.WaitedMs < 0) != (o.WaitedMs < 0) {
		return true
	}
	p.WaitedMs, o.WaitedMs = 0, 0
	return p != o
}

// compaction is the state of compaction at a leader, and what a follower knows of it.
type compaction struct {
	clean, purge, next int64
	nextMs             int64 // when next was chosen
	all                bool  // every replica has reached next
	sinceMs            int64 // since when, if all is set
}

func (k *compaction) points(nowMs int64) Points {
	p := Points{Clean: k.clean, Purge: k.purge, NextPurge: k.next, WaitedMs: -1}
	if k.all {
		p.WaitedMs = max(nowMs-k.sinceMs, 0)
	}
	return p
}

// Points returns the compaction points that pushes carry, except for Verbatim, which the log determines.
func (c *Leader) Points(nowMs int64) Points { return c.compaction.points(nowMs) }

// Inherit continues the compaction of the previous leader, as this replica knows it from its pushes. After an
// unclean election, the points may be above the end of the log. A purge point that some replica had not reached
// is chosen again, when this log has reached it.
func (c *Leader) Inherit(p Points, nowMs int64) {
	k := &c.compaction
	k.clean, k.purge = min(p.Clean, c.start), min(p.Purge, c.start)
	if p.WaitedMs >= 0 && p.NextPurge <= c.start {
		k.next, k.all, k.sinceMs = p.NextPurge, true, nowMs-p.WaitedMs
	}
}

// Compact raises the clean point to clean, and the purge point if that is possible (K5): every assigned
// replica, in sync or not, must have reached it as its own clean point for at least retentionMs. reached is the
// clean point of the local log.
func (c *Leader) Compact(clean, reached, retentionMs, nowMs int64) {
	k := &c.compaction
	k.clean = max(k.clean, clean, reached)
	if k.next <= k.purge {
		k.next, k.nextMs, k.all = max(reached, k.purge), nowMs, false
	}
	if k.next <= k.purge {
		return
	}
	if !k.all && reached >= k.next && c.allReached() {
		k.all, k.sinceMs = true, nowMs
	}
	if k.all && nowMs-k.sinceMs >= retentionMs {
		k.purge, k.all = k.next, false
	}
}

// allReached reports whether every follower has reached the next purge point, including those that are not in
// the ISR or not running.
func (c *Leader) allReached() bool {
	return !slices.ContainsFunc(c.followers, func(f followerState) bool { return f.purgeable != c.compaction.next })
}

// Unreached returns the followers that have not reached the next purge point, and for how long it has been waiting for them.
func (c *Leader) Unreached(nowMs int64) (ids []int32, waitedMs int64) {
	k := &c.compaction
	if k.all || k.next <= k.purge {
		return nil, 0
	}
	for i := range c.followers {
		if f := &c.followers[i]; f.purgeable != k.next {
			ids = append(ids, f.id)
		}
	}
	return ids, nowMs - k.nextMs
}

// Reached records that a follower has reached the next purge point, which it received in the given leader epoch.
// The point was sent when the local log had reached it. So if the follower's log is reset, or its disk replaced,
// it copies a log that has nothing older than the tombstones below the point.
func (c *Leader) Reached(id, leaderEpoch int32, next int64) {
	f := c.follower(id)
	if f != nil && leaderEpoch == c.view.LeaderEpoch && next == c.compaction.next {
		f.purgeable = next
	}
}

// Adopt records the leader's points of compaction. The log may be compacted up to Clean, but never above its
// own high watermark (K4): a record above it may be truncated, after it has replaced an older one.
func (f *Follower) Adopt(p *Points, nowMs int64) {
	f.compaction = compaction{clean: p.Clean, purge: p.Purge, next: p.NextPurge, all: p.WaitedMs >= 0, sinceMs: nowMs - p.WaitedMs}
}

// Points returns the points of the last leader, as far as they are known.
func (f *Follower) Points(nowMs int64) Points { return f.compaction.points(nowMs) }

// Purgeable returns the next purge point if it is to be reported to the leader: the local log has reached it,
// and the leader still waits for some replica. reached is the durable clean point of the local log.
func (f *Follower) Purgeable(reached int64) (next int64, ok bool) {
	k := &f.compaction
	return k.next, f.verified >= 0 && !k.all && k.next > k.purge && reached >= k.next
}

// RaisesVerbatim reports whether the local log may have gaps up to the leader's verbatim point, because it
// copies the batch at offset base from below that (K1).
func (p *Push) RaisesVerbatim(base int64) bool {
	return base < p.Points.Verbatim
}

// WantsProducers reports whether the next push to a follower must contain the producer table (K6): it has
// everything else that it needs to join the ISR. Its own table lacks the batches that were compacted or deleted
// before it copied them. Without them, a producer's retry after a failover would be appended twice.
func (c *Leader) WantsProducers(id int32) bool {
	f := c.follower(id)
	return f != nil && c.view.HandsProducers && !f.producers && f.producersIn == 0 && !c.view.InISR(id) && c.hasRecords(f)
}

// AckedProducers records that a follower has persisted the frames up to upTo of its present stream.
func (c *Leader) AckedProducers(id int32, upTo uint64) {
	if f := c.follower(id); f != nil && f.producersIn != 0 && f.producersIn <= upTo {
		f.producers, f.producersIn = true, 0
	}
}

// sentProducers records what a push in frame seq means for the follower's producer table.
func (f *followerState) sentProducers(p *Push, seq uint64) {
	if p.Reset || p.RaisesVerbatim(p.Base) { // it copies what is left of an older part of the log
		f.producers, f.producersIn = false, 0
	}
	if p.Producers != nil {
		f.producersIn = seq
	}
}
