package controller

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/shellword"
)

// This file plans unclean elections: which replica leads, and what the others lose (R9).

// ReplicaState is what the controller knows about a replica of a partition without a leader.
type ReplicaState string

// States of replicas.
const (
	ReplicaUp      ReplicaState = "up"
	ReplicaDamaged ReplicaState = "damaged" // up, but its log cannot be read completely
	ReplicaDown    ReplicaState = "down"    // its records are unknown
	ReplicaLost    ReplicaState = "lost"    // its disk is refused, and has not been replaced yet
)

// PlannedReplica is a replica in the plan of an unclean election. Numbers are -1 if they are unknown.
type PlannedReplica struct {
	Node  int32
	State ReplicaState
	// InSync is set for members of the ISR and ELR, which have every acknowledged record.
	InSync bool
	// Start and End are the offsets of its log, and Erased is how many of those it loses.
	Start, End, Erased int64
}

// UncleanPlan is what an unclean election does to a partition, or in Err why there is none.
type UncleanPlan struct {
	TopicPartition
	Err    error
	Leader int32
	// Unclean is false if the leader has every acknowledged record.
	Unclean  bool
	Replicas []PlannedReplica
	// Digest identifies the plan, and the state of the partition that it was made for.
	Digest [16]byte
}

// PlannedElection names a partition, and the digest of the plan that was shown for it.
type PlannedElection struct {
	TopicPartition
	Digest [16]byte
}

// ElectAsPlanned elects leaders for partitions without one, if the plans are still those that were shown. With validateOnly it ignores the
// digests and only plans. The results are in the order of the request.
func (c *Controller) ElectAsPlanned(ctx context.Context, shown []PlannedElection, validateOnly bool) ([]UncleanPlan, error) {
	sizes := c.readDisks(ctx, c.log.Image())
	var plans []UncleanPlan
	err := c.propose(ctx, "elect unclean leaders", func(d *draft) error {
		im := d.image()
		plans = make([]UncleanPlan, len(shown))
		elected := map[TopicPartition]bool{}
		for i, s := range shown {
			plans[i] = planUnclean(im, sizes, s.TopicPartition)
			switch plan := &plans[i]; {
			case plan.Err != nil || validateOnly:
			case elected[s.TopicPartition]:
				plan.Err = errNotNeeded
			case plan.Digest != s.Digest:
				plan.Err = refuse(ErrEligibleLeadersNotUp, "The replicas have changed since the election was planned, so none was elected. Plan it again.")
			default:
				elected[s.TopicPartition] = true
				if err := d.add(election(im.Topic(s.Topic), s.Partition, plan.Leader, plan.Unclean)); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return plans, nil
}

// planUnclean plans the election of the live replica with the latest records.
func planUnclean(im *metadata.Image, d *disks, tp TopicPartition) UncleanPlan {
	plan := UncleanPlan{TopicPartition: tp, Leader: metadata.NoLeader}
	t, p, err := electedPartition(im, tp)
	if err == nil {
		plan.Leader, plan.Unclean, err = leastLoss(im, d, t, tp.Partition)
	}
	if err != nil {
		plan.Leader, plan.Err = metadata.NoLeader, err
		return plan
	}
	leader, known := d.logOf(im, t, tp.Partition, plan.Leader)
	for _, id := range p.Replicas {
		r := PlannedReplica{Node: id, State: ReplicaUp, InSync: p.InISR(id) || p.InELR(id), Start: -1, End: -1, Erased: -1}
		log, reported := d.logOf(im, t, tp.Partition, id)
		switch node := im.Node(id); {
		case node != nil && metadata.IsLostDisk(node.DiskID):
			r.State, r.Erased = ReplicaLost, 0
		case !im.InService(id):
			r.State = ReplicaDown
		case reported:
			r.Start, r.End = log.Start, log.End
			if log.Damaged {
				r.State = ReplicaDamaged
			}
			if known {
				r.Erased = erased(log, leader)
			}
		}
		if id == plan.Leader {
			r.Erased = 0
		}
		plan.Replicas = append(plan.Replicas, r)
	}
	sum := sha256.Sum256(fmt.Append(nil, t.ID, tp.Partition, p.LeaderEpoch, plan.Leader, plan.Unclean, plan.Replicas))
	plan.Digest = [16]byte(sum[:16])
	return plan
}

// leastLoss returns the live replica with the latest records, or why there is no election.
func leastLoss(im *metadata.Image, d *disks, t *metadata.Topic, n int32) (leader int32, unclean bool, err error) {
	p := t.Partition(n)
	if p.Leader != metadata.NoLeader {
		return 0, false, errNotNeeded
	}
	from := p.ISR
	if len(from) == 0 {
		from = p.ELR
	}
	if i := slices.IndexFunc(from, im.InService); i >= 0 {
		return from[i], false, nil
	}
	disks := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return im.Node(id) != nil && metadata.IsLostDisk(im.Node(id).DiskID) })
	for _, id := range p.Replicas {
		if _, reported := d.logOf(im, t, n, id); d.asked && !reported && im.InService(id) && len(disks) > 1 {
			return 0, false, refuse(ErrEligibleLeadersNotUp, unreportedText, id)
		}
	}
	for _, from := range [...][]int32{p.ELR, p.Replicas} { // ELR first: it has every record acknowledged until its members left the ISR
		if id, ok := d.latest(t.ID, n, from, im.InService); ok {
			return id, true, nil
		}
	}
	return 0, false, refuse(ErrEligibleLeadersNotUp, "Eligible topic partition leaders are not available. Start one of the nodes %v, which have its replicas.", p.Replicas)
}

// logOf returns a broker's report about its replica of a partition without a leader. It returns false if there is none, or if the broker has
// restarted or the partition has had a leader since the broker was asked.
func (d *disks) logOf(im *metadata.Image, t *metadata.Topic, n, broker int32) (ReplicaUsage, bool) {
	if _, answered := d.brokers[broker]; !answered || d.before == nil {
		return ReplicaUsage{}, false
	}
	_, then := d.before.Partition(t.ID, n)
	if b := im.Broker(broker); b == nil || b.Epoch != d.before.Broker(broker).Epoch || then == nil || then.LeaderEpoch != t.Partition(n).LeaderEpoch {
		return ReplicaUsage{}, false
	}
	r := d.replicas[replicaKey{t.ID, n, broker}]
	return r, r.End > 0 || r.Start >= 0 || r.Bytes <= 0 // the earliest releases report only a size
}

// erased returns how many offsets a log loses when it follows a leader, or -1 if that depends on where their epochs part.
func erased(log, leader ReplicaUsage) int64 {
	switch {
	case log.End == 0 || log.LastEpoch < 0:
		return 0
	case log.LastEpoch == leader.LastEpoch || leader.End == 0 || leader.LastEpoch < 0:
		return max(0, log.End-max(log.Start, leader.End))
	}
	return -1
}

// unattended returns why the plan must not be executed unless somebody has seen it, or nil: an empty or damaged replica would erase
// replicas that may have records.
func (p *UncleanPlan) unattended() error {
	if p.Err != nil || !p.Unclean {
		return p.Err
	}
	leader := p.leading()
	flaw := "empty"
	switch {
	case leader.State == ReplicaDamaged:
		flaw = "damaged"
	case leader.End != 0 || leader.InSync:
		return nil
	}
	var others []int32
	for _, r := range p.Replicas {
		if r.Node != p.Leader && (r.State == ReplicaDown || r.End > 0) {
			others = append(others, r.Node)
		}
	}
	if len(others) == 0 {
		return nil
	}
	return refuse(ErrEligibleLeadersNotUp, "The replica on node %d is %s, and electing it would erase the records on nodes %v. Start the nodes that are down, "+
		"or see and confirm the loss: %s", p.Leader, flaw, others, fmt.Sprintf("chronikctl partition elect --unclean -- %s:%d", shellword.Quote(p.Topic), p.Partition))
}

// leading returns the replica that the plan elects.
func (p *UncleanPlan) leading() PlannedReplica {
	return p.Replicas[slices.IndexFunc(p.Replicas, func(r PlannedReplica) bool { return r.Node == p.Leader })]
}
