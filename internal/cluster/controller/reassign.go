package controller

import (
	"context"
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

const (
	// reassignBatch bounds the partitions reassigned in one proposal. Their events fit even with a few hundred replicas per partition.
	reassignBatch = 1000
	// reassignRetry is the time until leaders that did not hand over a partition are asked again.
	reassignRetry = time.Second
)

// Reassignment is a request to move a partition to other replicas, the preferred leader first. Nil replicas
// cancel the reassignment in progress.
type Reassignment struct {
	TopicPartition
	Replicas []int32
}

// ReassignPartitions starts, changes and cancels reassignments, and returns the outcome of each in the order
// of the request. Copying the data takes longer; ListPartitionReassignments shows what is in progress. With
// keepFactor set, changes of the replication factor are refused.
func (c *Controller) ReassignPartitions(ctx context.Context, all []Reassignment, keepFactor bool) ([]error, error) {
	results := make([]error, 0, len(all))
	for len(all) > 0 {
		some := all[:min(len(all), reassignBatch)]
		var errs []error
		err := c.propose(ctx, "reassign partitions", func(d *draft) error {
			errs = make([]error, len(some))
			for i := range some {
				errs[i] = reassign(d, &some[i], keepFactor)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		results, all = append(results, errs...), all[len(some):]
	}
	return results, nil
}

func reassign(d *draft, r *Reassignment, keepFactor bool) error {
	if d.image().ClientTopic(r.Topic) == nil {
		return refuse(ErrUnknownTopic, "Unable to find a topic named %s.", r.Topic)
	}
	evs, err := DecideReassignment(d.image(), r.Topic, r.Partition, r.Replicas)
	if err != nil {
		return err
	}
	if keepFactor && r.Replicas != nil {
		if had := len(d.image().Topic(r.Topic).Partitions[r.Partition].TargetReplicas()); had != len(r.Replicas) {
			return refuse(ErrInvalidReplicationFactor, "The replication factor is changed from %d to %d", had, len(r.Replicas))
		}
	}
	if r.Replicas != nil {
		if err := d.admit(growthOfReassignment(d.image(), r)); err != nil {
			return err
		}
	}
	return d.add(evs...)
}

// growthOfReassignment returns the replicas that a valid reassignment adds. The other nodes do not
// count, so that replicas can always leave a node that is full.
func growthOfReassignment(im *metadata.Image, r *Reassignment) memoryGrowth {
	p := im.Topic(r.Topic).Partition(r.Partition)
	g := memoryGrowth{owner: r.Topic, replicas: map[int32]int{}, existing: len(r.Replicas) <= len(p.OriginalReplicas())}
	for _, id := range r.Replicas {
		if !p.HasReplica(id) {
			g.replicas[id]++
		}
	}
	return g
}

// Apply looks for changes that may end a reassignment or concern healing; it is a subscriber of the metadata log.
func (c *Controller) Apply(_, im *metadata.Image, d *metadata.Delta) {
	wake := len(d.Brokers) > 0
	if wake {
		c.Healing.apply(im)
	}
	for i := range d.Partitions {
		wake = wake || d.Partitions[i].New.Reassigning()
	}
	if wake {
		c.wakeEndings()
	}
}

// Lead is a subscriber of this node's role in the metadata log: a new controller continues the reassignments.
func (c *Controller) Lead(leads bool, epoch uint64) {
	c.Healing.loop.Lead(leads, epoch)
	c.leads.Store(leads)
	c.kept.Store(nil)
	c.wakeEndings()
}

func (c *Controller) wakeEndings() {
	select {
	case c.moved <- struct{}{}:
	default:
	}
}

// runEndings ends reassignments whose last change was not an ISR change by a leader (see FollowUp), and requests
// hand-overs from leaders that are being removed.
func (c *Controller) runEndings(ctx context.Context) {
	retry := time.NewTimer(0)
	defer retry.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.moved:
		case <-retry.C:
		}
		failed, err := c.endReassignments(ctx)
		c.report(0, err, "", "cannot end reassignments")
		if failed > 0 || err != nil && !errors.Is(err, metalog.ErrNotController) {
			retry.Reset(reassignRetry)
		}
	}
}

// endReassignments ends all reassignments that can end, and returns how many leaders did not hand over.
func (c *Controller) endReassignments(ctx context.Context) (failed int, err error) {
	if evs, moves := DecideEndings(c.log.Image()); len(evs)+len(moves) == 0 {
		return 0, nil
	}
	var moves []metadata.HandOver
	err = c.proposeParts(ctx, "end reassignments", func(im *metadata.Image) (evs []metadata.Event, err error) { // succeeds only on the controller
		evs, moves = DecideEndings(im)
		return evs, nil
	})
	if err != nil {
		return 0, err
	}
	for _, err := range c.handOver(ctx, moves) {
		if err != nil {
			failed++
		}
	}
	return failed, nil
}

// DecideEndings returns the events that end all reassignments in the image that can end, and the hand-overs
// by leaders that are to be removed. Each of these hand-overs ends a reassignment (see FollowUp).
func DecideEndings(im *metadata.Image) (evs []metadata.Event, moves []metadata.HandOver) {
	for t := range im.Topics() {
		for n, p := range t.Partitions {
			if !p.Reassigning() {
				continue
			}
			end, next := endReassignment(im, t, int32(n), p)
			evs = append(evs, end...)
			if next != metadata.NoLeader {
				moves = append(moves, metadata.HandOver{TopicID: t.ID, Partition: int32(n), LeaderEpoch: p.LeaderEpoch, From: p.Leader, To: next})
			}
		}
	}
	return evs, moves
}
