package consumer

import "slices"

// Len returns the number of members.
func (g *Group) Len() int { return g.size }

// Has reports whether a member with this id, or else with this instance id, is in the group.
func (g *Group) Has(memberID, instanceID string) bool {
	return g.members[memberID].complete() || g.instances[instanceID].complete()
}

// State returns the state of the group.
func (g *Group) State() State {
	switch {
	case g.size == 0:
		return Empty
	case g.outdated():
		return Assigning
	case g.incomplete || g.settled[g.assignmentEpoch()] != g.size:
		return Reconciling
	}
	return Stable
}

// Describe describes the group and its members.
func (g *Group) Describe() Description {
	d := Description{State: g.State(), Epoch: g.Epoch(), AssignmentEpoch: g.assignmentEpoch(), Assignor: g.assignor()}
	for _, m := range g.sorted() {
		if m.complete() {
			d.Members = append(d.Members, MemberDescription{ID: m.id, InstanceID: m.metadata.instanceID, Rack: m.metadata.rack,
				Epoch: m.current.epoch, Client: m.metadata.client, Topics: m.metadata.topics, Regex: m.metadata.regex,
				Assignment: m.current.assigned.assignment(), Held: slices.Concat(m.current.assigned, m.current.revoked).sort().assignment(),
				Target: m.targetPartitions(), Classic: m.classic()})
		}
	}
	return d
}
