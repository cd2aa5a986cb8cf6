package consumer

import (
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
)

// reconcile moves a member as far towards its target as it can go. from is its current assignment, or that of the member that it replaces.
func (g *Group) reconcile(m *member, from *current, owned report) {
	if from == m.current && from.state == stable && from.epoch == g.assignmentEpoch() && !g.outdated() {
		return
	}
	if from == m.current && g.urgent && from.epoch > 0 { // the target may be partly written (C19)
		return
	}
	next := g.advance(m, from, owned)
	if next.previous = from.previous; next.epoch != from.epoch {
		next.previous = max(from.epoch, 0)
	}
	if m.current == nil || !next.equal(m.current) {
		changed := next // so that next stays on the stack
		g.put(key{currentKey, m.id}, &changed)
	}
}

// advance returns the member's next assignment.
func (g *Group) advance(m *member, from *current, owned report) current {
	if owned.mayOwn(from.revoked) { // C5
		return *from
	}
	epoch, wanted := g.assignmentEpoch(), g.wanted(m)
	kept, revoked := from.assigned.split(wanted)
	if owned.mayOwn(revoked) {
		next := current{epoch: max(from.epoch, 0), state: unrevoked, assigned: kept, revoked: revoked}
		if from.state == unrevoked && next.epoch+1 < epoch {
			next.epoch++ // fences commits for the partitions that it has just given up
		}
		return next
	}
	next := current{epoch: epoch, state: stable, assigned: wanted[:0]}
	for _, p := range wanted {
		if since, ok := kept.find(p.partition); ok {
			p.epoch = since
		} else if g.heldByOther(m, p) { // C4
			next.state = unreleased
			continue
		}
		next.assigned = append(next.assigned, p)
	}
	return next
}

// wanted returns the member's target, without topics that it no longer subscribes to (C6). The caller may change the result.
func (g *Group) wanted(m *member) grants {
	all := grantsOf(m.targetPartitions(), g.assignmentEpoch())
	if !g.outdated() || len(all) == 0 {
		return all
	}
	subscribed := g.topicIDs(m.subscription)
	return slices.DeleteFunc(all, func(p grant) bool {
		_, ok := slices.BinarySearchFunc(subscribed, p.topic, codec.CompareTopics)
		return !ok
	})
}

func (g *Group) heldByOther(m *member, p grant) bool {
	owner := g.owners[p.partition]
	return owner != nil && owner != m
}
