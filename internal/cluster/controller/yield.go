package controller

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// This file decides whether a leader that is cut off from its followers may yield (H6). The successor may lack records that were
// acknowledged with acks=1, so the controller agrees only if the partition is likely to become writable.

const (
	// yieldWithin is how long a proposal waits for its conditions. Idle voters need two heartbeats to probe their disks and report it.
	yieldWithin = 3 * time.Second
	// yieldEvery is the least time between two yields of a partition, unless the former leader has rejoined the ISR.
	yieldEvery = time.Minute
)

// Liveness is what the controller knows from the brokers' heartbeats.
type Liveness struct {
	// Heartbeats has the arrival time of the last heartbeat of each broker's registered process, by Options.Now.
	Heartbeats map[int32]time.Time
	// FastCommits: a majority of the voters reports that its commits are fast. Otherwise silence may be due to overload (H8).
	FastCommits bool
}

// yields are the partitions whose leaders have recently proposed to yield. A new controller starts without any.
type yields struct {
	mu     sync.Mutex          // guards the rest
	all    map[yieldKey]*yield // bound: the partitions; entries expire after yieldEvery
	purged time.Time
}

type yieldKey struct {
	topic     uuid.UUID
	partition int32
}

// yield is the last proposal of a partition, and the last one that was accepted.
type yield struct {
	partitionEpoch int32
	arrived        time.Time

	accepted    time.Time // zero if none counts
	former      int32     // the leader that yielded
	formerEpoch int32     // its leader epoch
	left        bool      // it has left the ISR since
}

// livenessFor returns the liveness of the brokers if any of the changes needs it.
func (c *Controller) livenessFor(changes []metadata.ISRChange) Liveness {
	if c.liveness == nil || !slices.ContainsFunc(changes, func(ch metadata.ISRChange) bool { return ch.Yield }) {
		return Liveness{}
	}
	return c.liveness()
}

// decide returns change, the event of a valid proposal to yield, if the controller agrees. Otherwise its results are like those of
// DecideISR. It may be called again for the same proposal.
func (y *yields) decide(im *metadata.Image, c *metadata.ISRChange, minISR int, change metadata.Event, live Liveness, now time.Time) (
	metadata.Event, error) {
	t, p := im.Partition(c.TopicID, c.Partition)
	y.mu.Lock()
	defer y.mu.Unlock()
	x := y.arrive(c, now)
	alive := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool {
		return id == p.Leader || !im.InService(id) || !live.Heartbeats[id].After(x.arrived)
	})
	var why string
	switch {
	case c.Withdrawn:
		why = "it has withdrawn its proposal"
	case now.Sub(x.accepted) < yieldEvery && x.formerEpoch != p.LeaderEpoch:
		why = "the previous leader has just yielded"
	case live.FastCommits && len(alive) >= minISR && slices.Contains(alive, c.To):
		x.accepted, x.former, x.formerEpoch, x.left = now, p.Leader, p.LeaderEpoch, false
		return change, nil
	case now.Sub(x.arrived) < yieldWithin:
		return nil, refuse(ErrYieldUndecided, "Broker %d may not yield yet.", p.Leader)
	case !live.FastCommits:
		why = "no majority of the voters reports fast commits"
	default:
		why = "too few other replicas send heartbeats"
	}
	return nextPartitionEpoch(im, t, c.Partition), refuse(ErrYieldRefused, "Broker %d may not yield: %s.", p.Leader, why)
}

// arrive returns the state of a proposal's partition. mu is held.
func (y *yields) arrive(c *metadata.ISRChange, now time.Time) *yield {
	if now.Sub(y.purged) >= yieldEvery {
		y.purged = now
		maps.DeleteFunc(y.all, func(_ yieldKey, x *yield) bool {
			return now.Sub(x.arrived) >= yieldEvery && now.Sub(x.accepted) >= yieldEvery
		})
	}
	if y.all == nil {
		y.all = map[yieldKey]*yield{}
	}
	key := yieldKey{c.TopicID, c.Partition}
	x := y.all[key]
	if x == nil {
		x = &yield{partitionEpoch: -1}
		y.all[key] = x
	}
	if x.partitionEpoch != c.PartitionEpoch {
		x.partitionEpoch, x.arrived = c.PartitionEpoch, now
	}
	return x
}

// changed records a committed change of the ISR. When the former leader has left it and rejoined, the cut has healed: the next one is
// another fault.
func (y *yields) changed(c *metadata.ISRChange) {
	y.mu.Lock()
	defer y.mu.Unlock()
	switch x := y.all[yieldKey{c.TopicID, c.Partition}]; {
	case x == nil:
	case !slices.Contains(c.ISR, x.former):
		x.left = true
	case x.left:
		x.accepted = time.Time{}
	}
}

// noteYields records the committed results of broker from's proposals, and logs those of its proposals to yield.
func (c *Controller) noteYields(from int32, changes []metadata.ISRChange, results []error) {
	var moved, refused int
	var why error
	for i, err := range results {
		switch ch := &changes[i]; {
		case ch.Yield && err == nil:
			moved++
		case ch.Yield && !ch.Withdrawn && errors.Is(err, metadata.ErrISRChangeRefused):
			refused, why = refused+1, err
		case err == nil:
			c.yields.changed(ch)
		}
	}
	if moved > 0 {
		c.logger.Warn("leaderships moved off a broker that is cut off from its followers", "broker", from, "count", moved)
	}
	if refused > 0 {
		c.logger.Warn("broker keeps leaderships although it is cut off from its followers", "broker", from, "count", refused, "error", why)
	}
}
