package controller

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Registration is what a broker reports about itself when it starts.
type Registration struct {
	BrokerID    int32
	Incarnation uuid.UUID
	DiskID      uuid.UUID
	Endpoints   []metadata.Endpoint
	Rack        string
	// Fenced registers the broker without putting it into service, because it has to catch up first.
	Fenced bool
}

// RegisterBroker registers an incarnation of a broker and returns its broker epoch; see DecideRegistration
// for the consequences. Registering the same incarnation again changes nothing. It returns ErrDuplicateBroker
// if a broker with another disk is in service under this id.
//
// The first registration may also set the cluster's min.insync.replicas, which then applies to all brokers,
// as in Kafka: durability must not depend on which broker leads. The value is the one that the first broker's
// controller was started with, or else two as soon as the cluster has three brokers.
func (c *Controller) RegisterBroker(ctx context.Context, r Registration) (epoch int64, err error) {
	err = c.proposeParts(ctx, "register broker", func(im *metadata.Image) ([]metadata.Event, error) {
		epoch = im.Offset() + 1
		if old := im.Broker(r.BrokerID); old != nil {
			epoch = max(epoch, old.Epoch+1)
			if old.Incarnation == r.Incarnation {
				epoch = old.Epoch
			}
		}
		if err := checkMember(im, &r); err != nil {
			return nil, err
		}
		evs, err := DecideRegistration(im, &r, epoch)
		if err != nil {
			return nil, err
		}
		if n := im.Node(r.BrokerID); n != nil && n.Draining && !isRegistered(im, &r) { // a drain ends with the next start
			evs = append(evs, endDrain(im, n.ID, c.nowMs())...)
		}
		return slices.Concat(evs, c.settings.firstMinISR(im, r.BrokerID), c.settings.firstHealing(im), c.firstSecurity(im)), nil
	})
	return epoch, err
}

// endDrain returns the events that end the drain of a node that has restarted. Its operation ends with it, so that the next node can be drained at once.
func endDrain(im *metadata.Image, id int32, nowMs int64) []metadata.Event {
	evs := nodeFlags(im, metadata.OperationDrain, id, false)
	for _, o := range im.Operations() {
		if isRunning(o) && o.Kind == metadata.OperationDrain && o.Node == id {
			evs = append(evs, &metadata.OperationEnded{ID: o.ID, State: metadata.OperationDone, Detail: fmt.Sprintf("node %d has restarted", id), TimestampMs: nowMs})
		}
	}
	return evs
}

// isRegistered reports whether the incarnation is the registered one.
func isRegistered(im *metadata.Image, r *Registration) bool {
	b := im.Broker(r.BrokerID)
	return b != nil && b.Incarnation == r.Incarnation
}

// checkMember returns an error if the disk is not the one recorded for the node.
func checkMember(im *metadata.Image, r *Registration) error {
	if im.Cluster().MetadataVersion < nodesVersion {
		return nil
	}
	switch n := im.Node(r.BrokerID); {
	case n == nil:
		return refuse(ErrUnknownNode, "Node %d is not a member of the cluster.", r.BrokerID)
	case n.DiskID != r.DiskID:
		return refuse(ErrDuplicateBroker, "Node %d is a member with disk %s, not with %s.", r.BrokerID, n.DiskID, r.DiskID)
	}
	return nil
}

// firstMinISR sets the cluster's min.insync.replicas when a broker registers and it is not set yet.
func (sr *settingRules) firstMinISR(im *metadata.Image, coming int32) []metadata.Event {
	if _, set := im.Config(metadata.ResourceBroker, "")[config.MinInsyncReplicas]; set {
		return nil
	}
	brokers := max(im.BrokerCount(), len(im.Cluster().Founders))
	if im.Broker(coming) == nil {
		brokers = max(brokers, im.BrokerCount()+1)
	}
	v, given := sr.static[config.MinInsyncReplicas]
	switch {
	case given && im.BrokerCount() == 0:
	case brokers >= 3:
		v = "2"
	default:
		return nil
	}
	ev := &metadata.ConfigChanged{Resource: metadata.ResourceBroker, Set: map[string]string{config.MinInsyncReplicas: v}}
	if checkMinISR(im, ev) != nil {
		return nil // retried at the next registration, when every partition may have an in-sync replica again
	}
	return []metadata.Event{ev}
}

// UnregisterBroker removes a broker that has no replicas, and with it the node; see RemoveNode. Below metadata.version 1 the node stays, and
// may register again.
func (c *Controller) UnregisterBroker(ctx context.Context, id int32) error {
	if c.log.Image().Cluster().MetadataVersion >= nodesVersion {
		return c.RemoveNode(ctx, id)
	}
	return c.propose(ctx, "unregister broker", func(d *draft) error {
		b := d.image().Broker(id)
		if b == nil {
			return refuse(ErrUnknownBroker, "Broker ID %d is not currently registered", id)
		}
		for t := range d.image().Topics() {
			if slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return p.HasReplica(id) }) {
				return refuse(ErrBrokerHoldsReplicas, "Broker %d holds replicas of topic %s%s; move them first.", id, t.Label(), inTrashNote(t))
			}
		}
		return d.add(&metadata.BrokerUnregistered{BrokerID: id, BrokerEpoch: b.Epoch})
	})
}

// UnfenceBroker puts a broker into service; see DecideUnfence.
func (c *Controller) UnfenceBroker(ctx context.Context, id int32, epoch int64) error {
	return c.proposeParts(ctx, "unfence broker", func(im *metadata.Image) ([]metadata.Event, error) { return DecideUnfence(im, id, epoch) })
}

// FenceBroker takes a broker out of service. In the same commit, another in-sync replica becomes the leader
// of each partition that it led, or none if there is none; see DecideFence.
func (c *Controller) FenceBroker(ctx context.Context, id int32, epoch int64) error {
	return c.proposeAhead(ctx, "fence broker", func(im *metadata.Image) ([]metadata.Event, error) { return DecideFence(im, id, epoch, c.fitness()) })
}

// ResignBroker prepares a broker's shutdown. With leave set, its leaderships move at once. See DecideResign.
//
// Leaderships come first, because the broker has only seconds. While it leads partitions that others can lead, it leaves its other ISRs
// only if they are few. Otherwise it has to resign again after its hand-overs.
func (c *Controller) ResignBroker(ctx context.Context, id int32, epoch int64, leave bool) error {
	part := func(im *metadata.Image) ([]metadata.Event, error) {
		return decideResignation(im, id, epoch, leave, !leadershipsFirst(im, id))
	}
	if err := c.proposeParts(ctx, "resign broker", part); err != nil || !leave {
		return err
	}
	if evs, err := part(c.log.Image()); err != nil || len(evs) == 0 {
		return err
	}
	return c.proposeParts(ctx, "resign broker", part)
}

// proposeParts commits the events that decide returns in as few proposals as the log allows, nearly always
// one. After each proposal it calls decide again, which must then return the remaining events.
func (c *Controller) proposeParts(ctx context.Context, what string, decide func(im *metadata.Image) ([]metadata.Event, error)) error {
	for {
		more := false
		if err := c.propose(ctx, what, firstPart(decide, &more)); err != nil || !more {
			return err
		}
	}
}

// firstPart returns a function that drafts as many of the events of decide as fit into one proposal, and sets more if some remain.
func firstPart(decide func(im *metadata.Image) ([]metadata.Event, error), more *bool) func(d *draft) error {
	return func(d *draft) error {
		evs, err := decide(d.image())
		if err != nil {
			return err
		}
		n := fitting(evs)
		*more = n < len(evs)
		return d.add(evs[:n]...)
	}
}

// fitting returns how many of the events fit into one proposal, leaving room for headers. It never separates the removal of replicas from
// the leader epoch change that precedes it; see newEpoch.
func fitting(evs []metadata.Event) int {
	const perEntry = 64
	var scratch []byte
	size := 0
	for i, ev := range evs {
		scratch = metadata.AppendEvent(scratch[:0], ev)
		if size += len(scratch) + perEntry; size > metalog.MaxGroupBytes-metalog.MaxGroupBytes/8 && i > 0 {
			if _, assigns := ev.(*metadata.AssignPartition); assigns && i > 1 {
				i--
			}
			return i
		}
	}
	return len(evs)
}

func incarnation(im *metadata.Image, id int32, epoch int64) (*metadata.Broker, error) {
	b := im.Broker(id)
	if b == nil {
		return nil, refuse(ErrUnknownBroker, "Broker ID %d is not currently registered", id)
	}
	if b.Epoch != epoch {
		return nil, refuse(ErrStaleBrokerEpoch, "Broker %d has epoch %d, not %d.", id, b.Epoch, epoch)
	}
	return b, nil
}

// AllocateProducerIDs allocates a block of producer ids [first, next) to an incarnation of a broker. No id is
// ever allocated twice.
func (c *Controller) AllocateProducerIDs(ctx context.Context, broker int32, epoch int64, count int) (first, next int64, err error) {
	err = c.propose(ctx, "allocate producer ids", func(d *draft) error {
		if _, err := incarnation(d.image(), broker, epoch); err != nil {
			return err
		}
		first = d.image().NextProducerID()
		if count < 1 || first > math.MaxInt64-int64(count) {
			return refuse(ErrProducerIDsExhausted, "Cannot allocate %d producer ids after %d: the ids are exhausted.", count, first)
		}
		next = first + int64(count)
		return d.add(&metadata.ProducerIDsAllocated{BrokerID: broker, BrokerEpoch: epoch, First: first, Next: next})
	})
	return first, next, err
}
