package controller

import (
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// Election is the kind of a leader election.
type Election int8

// Kinds of elections, with Kafka's values. A preferred election makes the first replica the leader if it is
// in sync. An unclean election makes the live replica with the latest records the leader if there is none, and loses the records that
// this replica lacks. It is refused if that replica is empty or damaged and others may have records: that takes ElectAsPlanned.
const (
	ElectPreferred Election = 0
	ElectUnclean   Election = 1
)

// TopicPartition identifies a partition.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// ElectionResult is the outcome for one partition.
type ElectionResult struct {
	TopicPartition
	Err error
}

// ElectLeaders elects leaders. If partitions is nil, it considers all partitions, and omits those that need
// no election from the results. Partitions without a leader get one at once, in one proposal. Others are
// handed over by their leaders (G20), which may take some seconds.
func (c *Controller) ElectLeaders(ctx context.Context, kind Election, partitions []TopicPartition) ([]ElectionResult, error) {
	sizes := newDisks(nil)
	if kind == ElectUnclean {
		sizes = c.readDisks(ctx, c.log.Image())
	}
	sizes.fit = c.fitness()
	var e elections
	err := c.propose(ctx, "elect leaders", func(d *draft) error {
		e = elections{}
		if partitions != nil {
			for _, p := range partitions {
				move, err := elect(d, sizes, kind, p)
				e.add(p, move, err)
			}
			return nil
		}
		for t := range d.image().ClientTopics() {
			for n := range t.Partitions {
				p := TopicPartition{t.Name, int32(n)}
				if move, err := elect(d, sizes, kind, p); err == nil || !isNotNeeded(err) {
					e.add(p, move, err)
				}
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if len(e.moves) == 0 {
		return e.results, nil
	}
	for i, err := range c.handOver(ctx, e.moves) {
		if err != nil {
			e.results[e.moved[i]].Err = refuse(ErrPreferredLeaderNotUp, "Broker %d did not hand the partition over: %v.", e.moves[i].From, err)
		}
	}
	if err := c.propose(ctx, "elect leaders", func(*draft) error { return nil }); err != nil { // until this node has the new leaders
		return nil, fmt.Errorf("%w: %v", metalog.ErrUnknownOutcome, err) // leaders may have changed, even if this node no longer leads
	}
	return e.results, nil
}

// elections contains the results of one request, and the hand-overs to request from leaders.
type elections struct {
	results []ElectionResult
	moves   []metadata.HandOver
	moved   []int // for each of moves, its index in results
}

func (e *elections) add(p TopicPartition, move *metadata.HandOver, err error) {
	if move != nil {
		e.moves, e.moved = append(e.moves, *move), append(e.moved, len(e.results))
	}
	e.results = append(e.results, ElectionResult{p, err})
}

func isNotNeeded(err error) bool {
	r, ok := err.(*Refusal)
	return ok && r.Reason == ErrElectionNotNeeded
}

// elect elects the leader of a partition. If the partition has a live leader, it returns the hand-over to the
// preferred leader instead.
func elect(d *draft, sizes *disks, kind Election, tp TopicPartition) (*metadata.HandOver, error) {
	if kind != ElectPreferred && kind != ElectUnclean {
		return nil, refuse(ErrInvalidRequest, "Unknown election type %d", kind)
	}
	im := d.image()
	t, p, err := electedPartition(im, tp)
	if err != nil {
		return nil, err
	}
	if kind == ElectUnclean {
		plan := planUnclean(im, sizes, tp)
		if err := plan.unattended(); err != nil {
			return nil, err
		}
		return nil, d.add(election(t, tp.Partition, plan.Leader, plan.Unclean))
	}
	preferred := p.Replicas[0]
	switch {
	case p.Leader == preferred:
		return nil, errNotNeeded
	case !im.InService(preferred) || !p.InISR(preferred):
		return nil, refuse(ErrPreferredLeaderNotUp, "The preferred leader was not available.")
	case p.Leader != metadata.NoLeader && slices.Contains(retiring(im), preferred): // it would hand the partition back
		return nil, refuse(ErrPreferredLeaderNotUp, "The preferred leader, broker %d, is drained or leaving the cluster.", preferred)
	}
	if b := im.Broker(p.Leader); b != nil && !b.Fenced {
		fit := sizes.fit.of(im, t)
		if fit.relieved(im, p, preferred, retiring(im)) {
			return nil, refuse(ErrPreferredLeaderNotUp, "The preferred leader, broker %d, cannot serve the partition: %s.", preferred, fit[preferred].reason())
		}
		return &metadata.HandOver{TopicID: t.ID, Partition: tp.Partition, LeaderEpoch: p.LeaderEpoch, From: p.Leader, To: preferred}, nil
	}
	return nil, d.add(election(t, tp.Partition, preferred, false))
}

var errNotNeeded = refuse(ErrElectionNotNeeded, "Leader election not needed for topic partition.")

// electedPartition returns the partition that a request names.
func electedPartition(im *metadata.Image, tp TopicPartition) (*metadata.Topic, *metadata.Partition, error) {
	t := im.ClientTopic(tp.Topic)
	if t == nil {
		return nil, nil, refuse(ErrUnknownTopic, "No such topic as %s", tp.Topic)
	}
	p := t.Partition(tp.Partition)
	if p == nil {
		return nil, nil, refuse(ErrUnknownTopic, "No such partition as %s-%d", tp.Topic, tp.Partition)
	}
	return t, p, nil
}

// election returns the event that makes a replica the leader of partition n.
func election(t *metadata.Topic, n, leader int32, unclean bool) metadata.Event {
	p := t.Partition(n)
	ev := &metadata.SetLeader{Name: t.Name, TopicID: t.ID, Partition: n, Leader: leader, ISR: p.ISR, ELR: p.ELR,
		LeaderEpoch: p.LeaderEpoch + 1, PartitionEpoch: p.PartitionEpoch + 1, Unclean: unclean}
	switch {
	case unclean: // the other replicas lose the records that the new leader lacks: they are rebuilt from it
		ev.ISR, ev.ELR = []int32{leader}, nil
	case !p.InISR(leader):
		ev.ISR = append(slices.Clone(p.ISR), leader)
		ev.ELR = slices.DeleteFunc(slices.Clone(p.ELR), func(id int32) bool { return id == leader })
	}
	return ev
}
