package controller

import (
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Election is the kind of a leader election.
type Election int8

// Kinds of elections, with Kafka's values. A preferred election makes the first replica the leader if it is
// in sync. An unclean election makes the live replica with the latest records the leader if there is none, and loses the records that
// this replica lacks.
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
	t := d.image().ClientTopic(tp.Topic)
	if t == nil {
		return nil, refuse(ErrUnknownTopic, "No such topic as %s", tp.Topic)
	}
	p := t.Partition(tp.Partition)
	if p == nil {
		return nil, refuse(ErrUnknownTopic, "No such partition as %s-%d", tp.Topic, tp.Partition)
	}
	leader, unclean, err := choose(d.image(), sizes, kind, t.ID, tp.Partition)
	if err != nil {
		return nil, err
	}
	if b := d.image().Broker(p.Leader); kind == ElectPreferred && b != nil && !b.Fenced {
		return &metadata.HandOver{TopicID: t.ID, Partition: tp.Partition, LeaderEpoch: p.LeaderEpoch, From: p.Leader, To: leader}, nil
	}
	ev := &metadata.SetLeader{Name: t.Name, TopicID: t.ID, Partition: tp.Partition, Leader: leader, ISR: p.ISR, ELR: p.ELR,
		LeaderEpoch: p.LeaderEpoch + 1, PartitionEpoch: p.PartitionEpoch + 1, Unclean: unclean}
	switch {
	case unclean: // the other replicas lose the records that the new leader lacks: they are rebuilt from it
		ev.ISR, ev.ELR = []int32{leader}, nil
	case !p.InISR(leader):
		ev.ISR = append(slices.Clone(p.ISR), leader)
		ev.ELR = slices.DeleteFunc(slices.Clone(p.ELR), func(id int32) bool { return id == leader })
	}
	return nil, d.add(ev)
}

// choose returns the leader that an election would choose, or why there is no election.
func choose(im *metadata.Image, sizes *disks, kind Election, topic uuid.UUID, n int32) (leader int32, unclean bool, err error) {
	_, p := im.Partition(topic, n)
	live := func(id int32) bool { return im.InService(id) }
	if kind == ElectPreferred {
		preferred := p.Replicas[0]
		switch {
		case p.Leader == preferred:
			return 0, false, refuse(ErrElectionNotNeeded, "Leader election not needed for topic partition.")
		case !live(preferred) || !p.InISR(preferred):
			return 0, false, refuse(ErrPreferredLeaderNotUp, "The preferred leader was not available.")
		case p.Leader != metadata.NoLeader && slices.Contains(retiring(im), preferred): // it would hand the partition back
			return 0, false, refuse(ErrPreferredLeaderNotUp, "The preferred leader, broker %d, is drained or leaving the cluster.", preferred)
		}
		return preferred, false, nil
	}
	if p.Leader != metadata.NoLeader {
		return 0, false, refuse(ErrElectionNotNeeded, "Leader election not needed for topic partition.")
	}
	from := p.ISR
	if len(from) == 0 {
		from = p.ELR
	}
	if i := slices.IndexFunc(from, live); i >= 0 {
		return from[i], false, nil
	}
	for _, from := range [...][]int32{p.ELR, p.Replicas} { // ELR first: it has every record acknowledged until its members left the ISR
		if id, ok := sizes.incomparable(from, live); ok {
			return 0, false, refuse(ErrEligibleLeadersNotUp, unreportedText, id)
		}
		if id, ok := sizes.latest(topic, n, from, live); ok { // the first one may be on a replaced disk
			return id, true, nil
		}
	}
	return 0, false, refuse(ErrEligibleLeadersNotUp, "Eligible topic partition leaders are not available.")
}
