package controller

import (
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// DecideISR decides on an ISR that broker from, in its incarnation fromEpoch, proposes as the leader; minISR
// is MinISR of the partition. Of a proposal to yield it checks only what the image shows; ChangeISR checks the rest.
//
// Without an error, the returned event makes the change. A Refusal is definite as soon as everything in the
// image is committed: no copy of this proposal will be accepted, however late it arrives. If the epochs do
// not guarantee that, because a member is out of service and may return in the same incarnation, an event
// comes with the error. This event keeps the ISR and raises the partition epoch, and must be committed for
// the refusal to be definite.
//
// It returns metalog.ErrNotController if the proposal is based on newer metadata than the image: this node
// cannot be the controller then, and nothing is decided.
func DecideISR(im *metadata.Image, from int32, fromEpoch int64, c *metadata.ISRChange, minISR int) (metadata.Event, error) {
	t, p, err := proposedPartition(im, c)
	if err != nil {
		return nil, err
	}
	if err := checkProposer(im, from, fromEpoch, p, c); err != nil {
		return nil, err
	}
	if c.Resign {
		return decideResign(im, t, p, from, c, minISR)
	}
	if c.HandOver || c.Yield {
		return decideNextLeader(im, t, p, from, c, minISR)
	}
	out := int32(-1)
	for i, id := range c.ISR {
		b := im.Broker(id)
		switch {
		case b == nil || b.Epoch < c.BrokerEpochs[i]:
			return nil, fmt.Errorf("change ISR: broker %d is not known with epoch %d: %w", id, c.BrokerEpochs[i], metalog.ErrNotController)
		case b.Epoch > c.BrokerEpochs[i]:
			return nil, refuse(ErrIneligibleReplica, "Broker %d has epoch %d; it was measured with epoch %d.", id, b.Epoch, c.BrokerEpochs[i])
		case p.InISR(id): // a broker may be in the ISR before it is in service again: it has everything
		case b.Stopping:
			return nil, refuse(ErrIneligibleReplica, "Broker %d is stopping.", id)
		case b.Fenced:
			out = id
		}
	}
	ev := &metadata.UpdateISR{Name: t.Name, TopicID: t.ID, Partition: c.Partition, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch + 1}
	if out >= 0 {
		ev.ISR, ev.ELR, ev.BrokerEpochs = p.ISR, p.ELR, brokerEpochs(im, p.ISR)
		return ev, refuse(ErrIneligibleReplica, "Broker %d is fenced.", out)
	}
	ev.ISR, ev.ELR, ev.BrokerEpochs = c.ISR, withoutAll(nextELR(p.ISR, p.ELR, c.ISR, minISR), c.Lost), c.BrokerEpochs
	return ev, nil
}

// decideResign makes another member of the ISR the leader. The leader that resigns has damaged data and
// leaves both ISR and ELR. A refusal because no member is in service is not definite: the proposal remains
// valid until one is, or until the partition changes.
func decideResign(im *metadata.Image, t *metadata.Topic, p *metadata.Partition, from int32, c *metadata.ISRChange, minISR int) (metadata.Event, error) {
	leader := metadata.NoLeader
	for i, id := range c.ISR {
		b := im.Broker(id)
		switch {
		case !p.InISR(id):
			return nil, refuse(ErrInvalidISRChange, "Broker %d is not in the ISR %v.", id, p.ISR)
		case b == nil || b.Epoch < c.BrokerEpochs[i]:
			return nil, fmt.Errorf("resign: broker %d is not known with epoch %d: %w", id, c.BrokerEpochs[i], metalog.ErrNotController)
		case b.Epoch > c.BrokerEpochs[i]:
			return nil, refuse(ErrIneligibleReplica, "Broker %d has epoch %d; it was measured with epoch %d.", id, b.Epoch, c.BrokerEpochs[i])
		}
	}
	for _, id := range p.Replicas {
		if slices.Contains(c.ISR, id) && im.InService(id) {
			leader = id
			break
		}
	}
	if leader == metadata.NoLeader {
		return nil, refuse(ErrEligibleLeadersNotUp, "None of the brokers %v can take over from broker %d.", c.ISR, from)
	}
	elr := withoutAll(nextELR(p.ISR, p.ELR, c.ISR, minISR), append([]int32{from}, c.Lost...))
	return &metadata.SetLeader{Name: t.Name, TopicID: t.ID, Partition: c.Partition, Leader: leader, ISR: c.ISR, ELR: elr,
		LeaderEpoch: p.LeaderEpoch + 1, PartitionEpoch: p.PartitionEpoch + 1}, nil
}

// withoutAll returns ids without those in out, or nil if none is left. It modifies ids.
func withoutAll(ids, out []int32) []int32 {
	ids = slices.DeleteFunc(ids, func(id int32) bool { return slices.Contains(out, id) })
	if len(ids) == 0 {
		return nil
	}
	return ids
}

// proposedPartition returns the partition of a proposal, and refuses malformed proposals.
func proposedPartition(im *metadata.Image, c *metadata.ISRChange) (*metadata.Topic, *metadata.Partition, error) {
	t, p := im.Partition(c.TopicID, c.Partition)
	switch {
	case t == nil && im.Tombstone(c.TopicID) != nil:
		return nil, nil, refuse(ErrUnknownTopicID, "Topic %s is deleted.", c.TopicID)
	case p == nil:
		return nil, nil, fmt.Errorf("change ISR: partition %s-%d is not known: %w", c.TopicID, c.Partition, metalog.ErrNotController)
	case len(c.BrokerEpochs) != len(c.ISR):
		return nil, nil, refuse(ErrInvalidISRChange, "There are %d broker epochs for an ISR of %d.", len(c.BrokerEpochs), len(c.ISR))
	}
	return t, p, nil
}

// checkProposer compares the epochs, and refuses an ISR that this leader cannot have.
func checkProposer(im *metadata.Image, from int32, fromEpoch int64, p *metadata.Partition, c *metadata.ISRChange) error {
	b := im.Broker(from)
	switch {
	case c.LeaderEpoch > p.LeaderEpoch || c.LeaderEpoch == p.LeaderEpoch && c.PartitionEpoch > p.PartitionEpoch || b == nil || b.Epoch < fromEpoch:
		return fmt.Errorf("change ISR: the proposal is ahead of the image: %w", metalog.ErrNotController)
	case b.Epoch > fromEpoch:
		return refuse(ErrStaleBrokerEpoch, "Broker %d has epoch %d, not %d.", from, b.Epoch, fromEpoch)
	case c.LeaderEpoch < p.LeaderEpoch:
		return refuse(ErrStaleLeaderEpoch, "The leader epoch is %d, not %d.", p.LeaderEpoch, c.LeaderEpoch)
	case from != p.Leader:
		return refuse(ErrStaleLeaderEpoch, "Broker %d does not lead in leader epoch %d.", from, p.LeaderEpoch)
	case c.PartitionEpoch < p.PartitionEpoch:
		return refuse(ErrStalePartitionEpoch, "The partition epoch is %d, not %d.", p.PartitionEpoch, c.PartitionEpoch)
	case slices.Contains(c.ISR, from) == c.Resign:
		return refuse(ErrInvalidISRChange, "Invalid ISR %v for leader %d (resigning: %t).", c.ISR, from, c.Resign)
	}
	for _, id := range c.Lost {
		if slices.Contains(c.ISR, id) {
			return refuse(ErrInvalidISRChange, "Broker %d lacks records and cannot be in the ISR %v.", id, c.ISR)
		}
	}
	for i, id := range c.ISR {
		if !p.HasReplica(id) || slices.Contains(c.ISR[:i], id) {
			return refuse(ErrInvalidISRChange, "Broker %d is not a replica, or is listed twice in the ISR %v.", id, c.ISR)
		}
	}
	return nil
}

// nextELR returns the eligible leader replicas after the ISR has changed to isr. While the ISR is smaller
// than minISR nothing is acknowledged, so a member that leaves still has every acknowledged record. With
// minISR members or more, records are acknowledged without the others.
func nextELR(oldISR, oldELR, isr []int32, minISR int) []int32 {
	if len(isr) >= minISR {
		return nil
	}
	elr := slices.DeleteFunc(slices.Clone(oldELR), func(id int32) bool { return slices.Contains(isr, id) })
	for _, id := range oldISR {
		if !slices.Contains(isr, id) && !slices.Contains(elr, id) {
			elr = append(elr, id)
		}
	}
	return elr
}

// brokerEpochs returns the registered broker epochs in the image.
func brokerEpochs(im *metadata.Image, ids []int32) []int64 {
	epochs := make([]int64, len(ids))
	for i, id := range ids {
		if b := im.Broker(id); b != nil {
			epochs[i] = b.Epoch
		}
	}
	return epochs
}

// ChangeISR executes the proposals of broker from, in its incarnation fromEpoch, in one proposal to the log.
// The results are in the order of changes. Nil means that the change is committed. A *Refusal is definite: it
// is returned only after everything that it depends on is committed. After ErrYieldUndecided the leader has to
// ask again. If the second result is an error, the outcome of all changes is unknown, except for
// metalog.ErrNotController: then this call has made none of them.
func (c *Controller) ChangeISR(ctx context.Context, from int32, fromEpoch int64, changes []metadata.ISRChange) ([]error, error) {
	var results []error
	live := c.livenessFor(changes)
	err := c.propose(ctx, "change ISR", func(d *draft) error {
		results = make([]error, len(changes))
		images := partitionImages{d: d}
		for i := range changes {
			ch := &changes[i]
			im, minISR := images.of(ch.TopicID, ch.Partition), 1
			if t, p := im.Partition(ch.TopicID, ch.Partition); p != nil {
				minISR = im.MinISR(t.Name, len(p.OriginalReplicas()))
			}
			ev, err := DecideISR(im, from, fromEpoch, ch, minISR)
			if err == nil && ch.Yield {
				ev, err = c.yields.decide(im, ch, minISR, ev, live, c.now())
			}
			if err != nil && !isRefusal(err) {
				return err
			}
			results[i] = err
			if ev != nil {
				if err := d.add(FollowUp(im, ev)...); err != nil {
					return err
				}
			}
		}
		return nil // even without an event, the log waits until everything in the image is committed
	})
	if err != nil {
		return nil, err
	}
	c.noteYields(from, changes, results)
	return results, nil
}
