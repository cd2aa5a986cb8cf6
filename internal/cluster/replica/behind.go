package replica

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file finds followers that do not catch up although they are connected (G6).

const (
	chaseEvery = time.Second
	// behindAfter is how long a follower may fail to reduce its lag before it is reported.
	behindAfter = 30 * time.Second
)

// Behind is a follower that is out of sync and is not catching up with its leader, this node.
type Behind struct {
	Topic     string
	Partition partition.ID
	Node      int32
	Left      int64 // its smallest lag so far, in bytes
	For       time.Duration
}

// chase tracks the smallest lag of an out-of-sync follower.
type chase struct {
	left    int64
	sinceMs int64 // 0: it is in sync, or nothing can be pushed to it
}

// closer records the current lag. A decrease of less than one percent does not count as progress: catching up
// would take too long.
func (c *chase) closer(left, nowMs int64) {
	if c.sinceMs == 0 || left < c.left-c.left/100 {
		c.left, c.sinceMs = left, nowMs
	}
}

func (s *Set) runChase(ctx context.Context) {
	every(ctx, chaseEvery, func() {
		now := s.nowMs()
		for _, r := range s.All() {
			if r.leads.Load() {
				r.chaseFollowers(now)
			}
		}
	})
}

// chaseFollowers measures the lag of the out-of-sync followers.
func (r *Replica) chaseFollowers(nowMs int64) {
	for _, l := range r.outOfSync() {
		r.mu.Lock()
		from, ok := int64(0), false
		if r.leading != nil {
			from, _, ok = r.leading.Next(l.node)
		}
		r.mu.Unlock()
		if !ok {
			from = r.log.End()
		}
		left := r.log.SizeFrom(from, 1<<62)
		r.mu.Lock()
		switch {
		case !ok:
			l.chase = chase{}
		case left < l.chase.left && r.ratesOf(l) != noRates: // it is meant to be slow
			l.chase = chase{left, nowMs}
		default:
			l.chase.closer(left, nowMs)
		}
		r.mu.Unlock()
	}
}

// outOfSync returns the links to followers that are not in the ISR, except those that are kept out of it (H7).
func (r *Replica) outOfSync() (some []*link) {
	r.mu.Lock()
	defer r.mu.Unlock()
	links := r.links.Load()
	if links == nil || r.view == nil {
		return nil
	}
	for _, l := range *links {
		if r.view.InISR(l.node) || r.leading != nil && r.leading.KeptOut(l.node) {
			l.chase = chase{}
		} else {
			some = append(some, l)
		}
	}
	return some
}

// Behind returns up to limit followers that are not catching up, for the partitions that this node leads.
func (s *Set) Behind(limit int) []Behind {
	now := s.nowMs()
	var all []Behind
	for _, r := range s.All() {
		if !r.leads.Load() {
			continue
		}
		for _, l := range r.outOfSync() {
			r.mu.Lock()
			c := l.chase
			r.mu.Unlock()
			if lasts := time.Duration(now-c.sinceMs) * time.Millisecond; c.sinceMs > 0 && lasts >= behindAfter && len(all) < limit {
				all = append(all, Behind{Topic: r.Topic(), Partition: r.id, Node: l.node, Left: c.left, For: lasts})
			}
		}
	}
	return all
}
