package controller

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// This file keeps the plans of operations between their steps. A plan needs the sizes of all
// replicas and visits all partitions, while a step starts only about a hundred moves.

const (
	// A plan is kept for keepPerPartition times the number of partitions, but at least for keepLeast.
	// So planning takes the same share of the time in a cluster of any size.
	keepPerPartition = 5 * time.Millisecond
	keepLeast        = 10 * time.Second
	// keepShare divides that time after a change that may allow a better plan.
	keepShare = 10
	// driftPercent is the share of a disk by which its usage may change before plans are made again.
	driftPercent = 2
)

// keptPlans are the plans of the running operations, and the state that they were made for. Once
// stored in the Controller, they are used only by the goroutine that takes the steps.
type keptPlans struct {
	base       *metadata.Image
	operations []*metadata.Operation
	brokers    map[int32]Usage // without the replicas
	fit        Fitness
	made       time.Time
	byGoal     map[placement.Goal]*keptPlan
}

// keptPlan is the part of a plan that has not started.
type keptPlan struct {
	moves  []placement.Move
	report placement.Report
	// queues has the indices of the moves of stage 0, by the first broker that they copy to, or
	// NoLeader if they copy nothing. One busy broker then does not hold up the others.
	queues map[int32][]int
	// left counts the moves in queues and those of later stages.
	left int
	// idle is set if the plan never had a move to start.
	idle bool
	// next are the moves that the current step may start, in the order of the plan.
	next []placement.Move
}

// keepPlans returns the plans that were made from an image and d, for the given operations.
func keepPlans(im *metadata.Image, d *disks, operations []*metadata.Operation, now time.Time) *keptPlans {
	k := &keptPlans{base: im, operations: operations, brokers: map[int32]Usage{}, fit: d.fit, made: now, byGoal: d.plans}
	for id, u := range d.brokers {
		u.Replicas = nil
		k.brokers[id] = u
	}
	for _, plan := range k.byGoal {
		plan.queues = map[int32][]int{}
		for i, m := range plan.moves {
			if m.Stage > 0 {
				continue
			}
			to := metadata.NoLeader
			if added := addedBy(im.Topic(m.Topic).Partition(m.Partition), m.Replicas); len(added) > 0 {
				to = added[0]
			}
			plan.queues[to] = append(plan.queues[to], i)
		}
		plan.left = len(plan.moves)
		plan.idle = len(plan.queues) == 0
	}
	return k
}

// addedBy returns the replicas of a target that a partition does not have.
func addedBy(p *metadata.Partition, target []int32) []int32 {
	return withoutAll(slices.Clone(target), p.Replicas)
}

// nextStep decides the next step, from the kept plans if it can. Only new plans end an operation.
func (c *Controller) nextStep(ctx context.Context, im *metadata.Image) (step, *disks) {
	if k := c.kept.Load(); k != nil && k.holdFor(im, c.now()) {
		d := c.readSomeDisks(ctx, im, append(k.advance(im), beingCopied(im)...))
		if k.fitDisks(d) {
			d.plans, d.kept = k.byGoal, true
			s := decideStep(im, d, c.Healing.state(im), c.nowMs())
			if !s.needsPlan && len(s.ended) == 0 {
				return s, d
			}
		}
	}
	d := c.readDisks(ctx, im)
	s := decideStep(im, d, c.Healing.state(im), c.nowMs())
	c.kept.Store(keepPlans(im, d, im.Operations(), c.now()))
	return s, d
}

// holdFor reports whether the plans may still be used with an image.
func (k *keptPlans) holdFor(im *metadata.Image, now time.Time) bool {
	sameBrokers := slices.Equal(slices.Collect(im.Brokers()), slices.Collect(k.base.Brokers()))
	if !sameBrokers || !sameNodes(im, k.base) || !slices.Equal(im.Operations(), k.operations) {
		return false
	}
	lifetime := max(keepLeast, time.Duration(im.PartitionCount())*keepPerPartition)
	switch age := now.Sub(k.made); {
	case age < 0 || age >= lifetime:
		return false
	case age < lifetime/keepShare:
		return true
	}
	for _, plan := range k.byGoal {
		if plan.idle && im.Hash() != k.base.Hash() { // what it waits for may have happened
			return false
		}
	}
	return sameTopics(im, k.base)
}

// sameTopics reports whether two images have the same topics with the same numbers of partitions.
func sameTopics(a, b *metadata.Image) bool {
	if a.TopicCount() != b.TopicCount() || a.PartitionCount() != b.PartitionCount() {
		return false
	}
	for t := range a.Topics() {
		if other := b.Topic(t.Name); other == nil || other.ID != t.ID {
			return false
		}
	}
	return true
}

// fitDisks reports whether the same brokers have reported, and their disks are about as the plans saw them.
func (k *keptPlans) fitDisks(d *disks) bool {
	return maps.Equal(k.fit, d.fit) && maps.EqualFunc(k.brokers, d.brokers, func(was, is Usage) bool {
		drift := max(is.Used-was.Used, was.Used-is.Used)
		return is.Capacity == was.Capacity && drift <= is.Capacity/100*driftPercent
	})
}

// advance chooses the moves that the next step may start, and returns their partitions. It drops
// the moves that have started or have become invalid, as far as it meets them.
func (k *keptPlans) advance(im *metadata.Image) []PartitionID {
	var partitions []PartitionID
	for goal, plan := range k.byGoal {
		var chosen []int
		for to, queue := range plan.queues {
			most := smallCopies
			if to == metadata.NoLeader {
				most = reassignBatch
			}
			first, rest := len(chosen), queue
			for ; len(rest) > 0 && len(chosen)-first < most; rest = rest[1:] {
				if k.pending(im, goal, &plan.moves[rest[0]]) {
					chosen = append(chosen, rest[0])
				}
			}
			dropped := len(queue) - len(rest) - len(chosen[first:])
			copy(queue[dropped:], chosen[first:])
			plan.queues[to] = queue[dropped:]
			plan.left -= dropped
		}
		slices.Sort(chosen)
		plan.next = plan.next[:0]
		for _, i := range chosen {
			m := plan.moves[i]
			plan.next = append(plan.next, m)
			partitions = append(partitions, PartitionID{im.Topic(m.Topic).ID, m.Partition})
		}
	}
	return partitions
}

// pending reports whether a move has not started, and its partition is still as the plan saw it.
func (k *keptPlans) pending(im *metadata.Image, goal placement.Goal, m *placement.Move) bool {
	was, t := k.base.Topic(m.Topic), im.Topic(m.Topic)
	if t == nil || t.ID != was.ID {
		return false
	}
	p := t.Partition(m.Partition)
	if !slices.Equal(p.TargetReplicas(), was.Partition(m.Partition).TargetReplicas()) {
		return false
	}
	return goal != placement.Heal || mayHeal(im, t, p, runningHeal(im).Node, m.Replicas)
}

// beingCopied returns the partitions that are being reassigned, or that a broker in service is catching up with.
func beingCopied(im *metadata.Image) []PartitionID {
	var all []PartitionID
	for t := range im.Topics() {
		for n, p := range t.Partitions {
			if isCopied(im, p) {
				all = append(all, PartitionID{t.ID, int32(n)})
			}
		}
	}
	return all
}

func isCopied(im *metadata.Image, p *metadata.Partition) bool {
	catchesUp := func(id int32) bool { return !p.InISR(id) && im.InService(id) }
	return p.Reassigning() || (len(p.ISR) < len(p.Replicas) && slices.ContainsFunc(p.Replicas, catchesUp))
}

// plan returns the moves that a step may start for a goal, the number of all moves that are left,
// and the report. It plans unless the plans are kept. ok is false if a kept plan does not
// suffice: there is none for the goal, it is used up, or the size of a partition is unknown.
func (d *disks) plan(im *metadata.Image, goal placement.Goal) (plan offer, ok bool) {
	if !d.kept {
		var moves []placement.Move
		var report placement.Report
		if goal == placement.Heal {
			moves, report = planHeal(im, d, runningHeal(im).Node)
		} else {
			moves, report = planMoves(im, d, goal)
		}
		d.plans[goal] = &keptPlan{moves: moves, report: report}
		return offer{moves, len(moves), report}, true
	}
	kept := d.plans[goal]
	if kept == nil || (len(kept.next) == 0 && !kept.idle) {
		return offer{}, false
	}
	for i := range kept.next {
		m := &kept.next[i]
		t := im.Topic(m.Topic)
		p := t.Partition(m.Partition)
		m.Remaining = int64(len(addedBy(p, m.Replicas))) * d.size(t.ID, m.Partition, p)
		if m.Remaining < 0 {
			return offer{}, false
		}
	}
	return offer{kept.next, kept.left, kept.report}, true
}

// offer is what a plan offers to one step.
type offer struct {
	moves  []placement.Move
	left   int // these moves and all later ones
	report placement.Report
}

// overfills reports whether the arriving copies take one of the brokers beyond the goal's limit.
func (d *disks) overfills(goal placement.Goal, to map[int32]arrivals, brokers []int32) bool {
	percent := int64(placement.DiskLimitPercent)
	if goal == placement.Heal {
		percent = placement.HealLimitPercent
	}
	return slices.ContainsFunc(brokers, func(id int32) bool {
		u := d.brokers[id]
		return u.Used+to[id].bytes >= u.Capacity/100*percent
	})
}
