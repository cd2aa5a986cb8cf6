package replica

import (
	"context"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// This file connects the cleaner of the logs (package partition) with the points of compaction that leaders
// decide (package core). Internal topics are not compacted here: their coordinators move the log start.

// compactEvery is the default interval at which the points of compaction are moved.
const compactEvery = 15 * time.Second

// lateAfter is how long replicas may prevent the removal of tombstones before a warning is logged.
const lateAfter = 24 * time.Hour

// setCompacts records whether the topic is compacted. It remains set while the log may have gaps.
func (r *Replica) setCompacts(compacts bool) {
	if compacts || r.log.CleanPoints().Verbatim > r.log.Start() {
		r.compacts.Store(true)
	}
}

// runCompaction advances the compaction points of the partitions that this node leads. For the other
// partitions, it reports the local log's progress to the leader.
func (s *Set) runCompaction(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.compaction.C:
		}
		for _, r := range s.All() {
			if r.compacts.Load() && ctx.Err() == nil {
				r.compact()
			}
		}
	}
}

// SetCompactEvery replaces Options.CompactEvery. The interval must be positive, and starts now.
func (s *Set) SetCompactEvery(interval time.Duration) { s.compaction.Reset(interval) }

func (r *Replica) compact() {
	c := r.log.Config()
	clean := int64(0)
	if r.leads.Load() {
		expiryMs, _ := r.set.o.Store.Expiry()
		clean, _ = r.log.NextClean(time.UnixMilli(expiryMs)) // without the lock: it may read from the disk
	}
	reached, now := r.log.CleanPoints().Clean, r.set.nowMs()
	r.mu.Lock()
	if f := r.following; f != nil {
		next, ok := f.Purgeable(reached)
		r.mu.Unlock()
		if ok {
			r.set.reportReached(r, next)
		}
		return
	}
	if r.leading == nil || !r.leads.Load() || !c.Compact {
		r.mu.Unlock()
		return
	}
	before := r.leading.Points(now)
	r.leading.Compact(clean, reached, c.TombstoneWaitMs(r.set.o.Now().UnixMilli()-max(before.WaitedMs, 0)), now)
	p := r.leading.Points(now)
	late, waitedMs := r.leading.Unreached(now)
	r.mu.Unlock()
	r.warnOfLate(late, waitedMs)
	r.log.SetCleanGoal(p.Clean, p.Purge)
	if p.Differ(before) {
		r.markLinks()
	}
}

// warnOfLate logs once a day which replicas prevent the removal of tombstones (K5).
func (r *Replica) warnOfLate(nodes []int32, waitedMs int64) {
	day := waitedMs / lateAfter.Milliseconds()
	if len(nodes) == 0 || day == 0 {
		r.lateDay = 0
		return
	}
	if day > r.lateDay {
		r.lateDay = day
		r.set.log.Warn("tombstones are kept because replicas have not compacted their logs", "partition", r.id.String(), "topic", r.Topic(), "nodes", nodes,
			"waited_ms", waitedMs)
	}
}

// points returns the compaction points to include in a push. mu is held.
func (r *Replica) points() core.Points {
	p := r.leading.Points(r.set.nowMs())
	p.Verbatim = r.log.CleanPoints().Verbatim
	return p
}

// prepareCopy raises the verbatim point of the log before batches are appended, if they come from a part of
// the leader's log that may have gaps (K1).
func (r *Replica) prepareCopy(p *core.Push) error {
	if !p.Compacted || !p.RaisesVerbatim(r.log.End()) {
		return nil
	}
	r.compacts.Store(true)
	if err := r.log.RaiseVerbatim(p.Points.Verbatim); err != nil {
		return fmt.Errorf("copy compacted records: %w", err)
	}
	return nil
}

// adopt applies the compaction points and the producer table of a push (K6). The log equals the leader's
// up to end. mu is held.
func (r *Replica) adopt(p *core.Push, end int64) error {
	if p.Compacted {
		now := r.set.nowMs()
		if old := r.following.Points(now); old.Clean != p.Points.Clean || old.Purge != p.Points.Purge {
			r.log.SetCleanGoal(p.Points.Clean, p.Points.Purge)
		}
		r.following.Adopt(&p.Points, now)
	}
	if p.Producers != nil {
		if err := r.log.TakeProducerTable(p.Producers, end); err != nil {
			return fmt.Errorf("take over producers: %w", err)
		}
	}
	return nil
}

// overhangs reports whether an empty batch of a push covers offsets below and above the end of this log. The
// leader then has to push from there.
func (r *Replica) overhangs(h *recordbatch.Header) bool {
	return h.Gap() && h.BaseOffset < r.log.End() && h.LastOffset() >= r.log.End()
}

// reachedOf is a purge point that a log has reached.
type reachedOf struct {
	id    partition.ID
	epoch int32
	next  int64
}

// reportReached reports to the leader that this node's log has reached the next purge point. It is repeated
// until the leader confirms that all replicas have reached it.
func (s *Set) reportReached(r *Replica, next int64) {
	for _, v := range s.allReceivers() {
		epoch, _, ok := v.readiness(r)
		if !ok {
			continue
		}
		v.mu.Lock()
		v.reached = append(v.reached, reachedOf{r.id, epoch, next})
		v.mu.Unlock()
		poke(v.wake)
	}
}

// reached records that a follower has reached a purge point.
func (s *sender) reached(x reachedOf) {
	r := s.set.Get(x.id.Topic, x.id.Partition)
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leading != nil {
		r.leading.Reached(s.node, x.epoch, x.next)
	}
}
