package controller

import (
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// reassignVersion is the first metadata.version that records when replicas were added, without which a
// reassignment is not safe (G3).
const reassignVersion = 1

// DecideReassignment returns the events that reassign partition n of a topic to the target replicas, the
// preferred leader first. A nil target cancels the reassignment in progress (G4). A new target replaces the
// target of a reassignment in progress. If nothing has to be copied, the events also end the reassignment,
// unless the leader must first hand over. There are no events if the partition already has this target.
func DecideReassignment(im *metadata.Image, topic string, n int32, target []int32) ([]metadata.Event, error) {
	t := im.Topic(topic)
	if t == nil {
		return nil, refuse(ErrUnknownTopic, "Unable to find a topic named %s.", topic)
	}
	p := t.Partition(n)
	if p == nil {
		return nil, refuse(ErrUnknownTopic, "Unable to find partition %s:%d.", topic, n)
	}
	if target == nil {
		if !p.Reassigning() {
			return nil, ErrNoReassignment
		}
		target = p.OriginalReplicas()
	} else if err := checkReplicas(im, target); err != nil {
		return nil, err
	}
	if v := im.Cluster().MetadataVersion; v < reassignVersion {
		return nil, refuse(metadata.ErrVersion, "Replicas cannot be reassigned at metadata.version %d."+finalizeHint, v)
	}
	if slices.Equal(target, p.TargetReplicas()) {
		return nil, nil
	}
	evs, next := retarget(im, t, n, p, target)
	end, _ := endReassignment(im, t, n, next)
	return append(evs, end...), nil
}

// retarget returns the events that give a partition a new target, and the partition after them. The original
// replicas stay until the end. So do replicas of a previous target that may have acknowledged records; its
// other replicas leave at once, unless the leader cannot begin a new epoch because it is not in service yet,
// or there is no leader: then they may have the last copies of some records.
func retarget(im *metadata.Image, t *metadata.Topic, n int32, p *metadata.Partition, target []int32) ([]metadata.Event, *metadata.Partition) {
	original := p.OriginalReplicas()
	next := *p
	next.Original, next.Replicas = original, slices.Clone(target)
	keep := [][]int32{original, p.ISR, p.ELR}
	if b := im.Broker(p.Leader); b != nil && b.Fenced || p.Leader == metadata.NoLeader {
		keep = append(keep, p.Replicas)
	}
	for _, ids := range keep {
		next.Replicas = append(next.Replicas, withoutAll(slices.Clone(ids), next.Replicas)...)
	}
	next.Adding = withoutAll(slices.Clone(target), original)
	next.Removing = withoutAll(slices.Clone(next.Replicas), target)
	var evs []metadata.Event
	if len(withoutAll(slices.Clone(p.Replicas), next.Replicas)) > 0 {
		evs = append(evs, newEpoch(t, n, &next, p.Leader, p.ISR, p.ELR))
	}
	return append(evs, assign(t, n, &next)), &next
}

// newEpoch returns the event that starts a leader epoch, and updates p. A replica may only be removed in a new
// leader epoch: if it is added again, what the leader knows about its former log must not count for the new
// one.
func newEpoch(t *metadata.Topic, n int32, p *metadata.Partition, leader int32, isr, elr []int32) metadata.Event {
	p.Leader, p.ISR, p.ELR = leader, isr, elr
	p.LeaderEpoch++
	p.PartitionEpoch++
	return &metadata.SetLeader{Name: t.Name, TopicID: t.ID, Partition: n, Leader: leader, ISR: isr, ELR: elr, LeaderEpoch: p.LeaderEpoch,
		PartitionEpoch: p.PartitionEpoch}
}

// assign returns the event that sets the replicas of p, and raises its partition epoch.
func assign(t *metadata.Topic, n int32, p *metadata.Partition) metadata.Event {
	p.PartitionEpoch++
	return &metadata.AssignPartition{Name: t.Name, TopicID: t.ID, Partition: n, Replicas: p.Replicas, Adding: p.Adding, Removing: p.Removing,
		PartitionEpoch: p.PartitionEpoch}
}

// ending is how a reassignment ends: with this leader, ISR and ELR.
type ending struct {
	leader   int32
	isr, elr []int32
}

// endOf returns how the reassignment of a partition can end now, or false if it cannot (G2). It keeps the
// leader if it remains a replica.
func endOf(im *metadata.Image, topic string, p *metadata.Partition) (e ending, ok bool) {
	if !p.Reassigning() {
		return ending{}, false
	}
	target := p.TargetReplicas()
	added := withoutAll(slices.Clone(target), p.OriginalReplicas())
	for _, id := range added {
		if !p.InISR(id) {
			return ending{}, false
		}
	}
	leaves := withoutAll(slices.Clone(p.Replicas), target)
	e.isr = withoutAll(slices.Clone(p.ISR), leaves)
	if len(e.isr) < min(len(withoutAll(slices.Clone(p.ISR), added)), len(target)) {
		return ending{}, false
	}
	if least := im.MinISR(topic, len(target)); len(e.isr) < least {
		e.elr = withoutAll(slices.Clone(p.ELR), leaves)
		if len(e.isr)+len(e.elr) < least {
			return ending{}, false // the removed replicas may have the only other copies of acknowledged records
		}
	}
	if b := im.Broker(p.Leader); b != nil && !b.Fenced && slices.Contains(e.isr, p.Leader) {
		e.leader = p.Leader
		return e, true
	}
	candidates := lastOf(target, retiring(im))
	i := slices.IndexFunc(candidates, func(id int32) bool { return slices.Contains(e.isr, id) && im.InService(id) })
	if i < 0 {
		return ending{}, false
	}
	e.leader = candidates[i]
	return e, true
}

// endReassignment returns the events that end the reassignment of a partition: first the ISR and the leader,
// then the replicas (G1). If the leader is to be removed and is in service, it must hand over first: then
// there are no events, and next is the next leader. Otherwise next is metadata.NoLeader.
func endReassignment(im *metadata.Image, t *metadata.Topic, n int32, p *metadata.Partition) (evs []metadata.Event, next int32) {
	e, ok := endOf(im, t.Name, p)
	if !ok {
		return nil, metadata.NoLeader
	}
	if b := im.Broker(p.Leader); e.leader != p.Leader && b != nil && !b.Fenced {
		return nil, e.leader
	}
	last := *p
	if len(p.Removing) > 0 || e.leader != p.Leader {
		evs = append(evs, newEpoch(t, n, &last, e.leader, e.isr, e.elr))
	}
	return append(evs, ended(t, n, &last)), metadata.NoLeader
}

// ended returns the event that makes the target of a reassignment the partition's replicas.
func ended(t *metadata.Topic, n int32, p *metadata.Partition) metadata.Event {
	last := *p
	last.Replicas, last.Adding, last.Removing = p.TargetReplicas(), nil, nil
	return assign(t, n, &last)
}

// FollowUp returns an event of DecideISR together with the end of the partition's reassignment, if the event makes it possible. A hand-over
// and the end of the reassignment share one leader epoch.
func FollowUp(im *metadata.Image, ev metadata.Event) []metadata.Event {
	switch ev := ev.(type) {
	case *metadata.UpdateISR:
		if t, p := im.Partition(ev.TopicID, ev.Partition); p != nil && p.Reassigning() {
			next := *p
			next.ISR, next.ELR, next.PartitionEpoch = ev.ISR, ev.ELR, ev.PartitionEpoch
			end, _ := endReassignment(im, t, ev.Partition, &next)
			return append([]metadata.Event{ev}, end...)
		}
	case *metadata.SetLeader:
		if t, p := im.Partition(ev.TopicID, ev.Partition); p != nil && p.Reassigning() {
			next := *p
			next.Leader, next.ISR, next.ELR = ev.Leader, ev.ISR, ev.ELR
			next.LeaderEpoch, next.PartitionEpoch = ev.LeaderEpoch, ev.PartitionEpoch
			if e, ok := endOf(im, t.Name, &next); ok && e.leader == ev.Leader {
				last := *ev
				last.ISR, last.ELR = e.isr, e.elr
				return []metadata.Event{&last, ended(t, ev.Partition, &next)}
			}
		}
	}
	return []metadata.Event{ev}
}
