package consumer

import (
	"errors"
	"fmt"
	"slices"
)

// FromClassic converts a classic group (C21), or returns ErrNotConvertible. The host has checked the migration policy and the protocol type.
// Nothing is appended: the host appends LiveRecords, and then the tombstone of the classic group.
func FromClassic(id string, host Host, c ClassicGroup) (*Group, error) {
	if limit := host.Settings().MaxSize; len(c.Members) > limit {
		return nil, fmt.Errorf("%w: it has more than %d members (group.consumer.max.size)", ErrNotConvertible, limit)
	}
	g := New(id, host)
	g.put(key{kind: groupEpochKey}, &groupEpoch{epoch: c.Generation + 1})
	g.put(key{kind: assignmentEpochKey}, &assignmentEpoch{epoch: c.Generation})
	owned := make([]grants, len(c.Members))
	for i, m := range c.Members {
		var err error
		if owned[i], err = g.adopt(m, c.Generation); err != nil {
			return nil, fmt.Errorf("%w: member %.100q: %v", ErrNotConvertible, m.ID, err) // the cause must not decide the error code
		}
	}
	for i, m := range c.Members {
		g.holdUnassigned(g.members[m.ID], owned[i])
	}
	g.endStep()
	g.Loaded()
	return g, nil
}

// adopt adds a member of a classic group, and returns the partitions that it owned when it last joined.
func (g *Group) adopt(c ClassicMember, generation int32) (grants, error) {
	d, owned, err := g.classicMetadata(c)
	if err != nil {
		return nil, err
	}
	assigned, ok := g.readAssignment(c.Assignment)
	if !ok {
		return nil, errors.New("its assignment is malformed or has user data; switch to a built-in assignor first")
	}
	for i, p := range assigned {
		if g.owners[p.partition] != nil {
			return nil, errors.New("another member has one of its partitions; switch to a built-in assignor first")
		}
		assigned[i].epoch = generation
	}
	g.put(key{metadataKey, c.ID}, &d)
	g.put(key{targetKey, c.ID}, &target{partitions: assigned.assignment()})
	g.put(key{currentKey, c.ID}, &current{epoch: generation, previous: generation, assigned: assigned})
	return owned, nil
}

// holdUnassigned keeps partitions from others that a cooperative member may still be revoking.
func (g *Group) holdUnassigned(m *member, owned grants) {
	next := *m.current
	for _, p := range owned {
		if g.owners[p.partition] == nil {
			next.state, next.revoked = unrevoked, append(next.revoked, grant{p.partition, next.epoch})
		}
	}
	if next.state == unrevoked {
		g.put(key{currentKey, m.id}, &next)
	}
}

// ToClassic returns the group as a classic group if it should become one now (C22). The host asks after each call, which is cheap while
// the answer is no. It checks the size limit of classic groups, and appends the classic group's record and then tombstones for LiveRecords.
// Some partitions may have no member: the host starts a rebalance, and does so again if it loads that record.
func (g *Group) ToClassic() (ClassicGroup, bool) {
	if g.size == 0 || g.classics != g.size || g.incomplete || !g.host.Settings().Downgrade || !g.atRest() {
		return ClassicGroup{}, false
	}
	members := g.sorted()
	protocols := members[0].metadata.classic.protocols
	common := slices.IndexFunc(protocols, g.allSupport)
	if common < 0 {
		return ClassicGroup{}, false
	}
	c := ClassicGroup{Generation: members[0].current.epoch, Protocol: protocols[common].Name}
	for _, m := range members {
		d := m.metadata
		c.Members = append(c.Members, ClassicMember{ID: m.id, InstanceID: d.instanceID, Client: d.client, Protocols: d.classic.protocols,
			SessionTimeout: duration(d.classic.sessionTimeoutMs), RebalanceTimeout: duration(d.rebalanceTimeoutMs),
			Assignment: g.classicAssignment(m)})
	}
	return c, true
}

// atRest reports whether all members are stable in the same epoch, and the group waits for none of them to join or sync.
func (g *Group) atRest() bool {
	for _, m := range g.members {
		if g.settled[m.current.epoch] != g.size || !m.rebalanceEnd.IsZero() {
			return false
		}
	}
	return true
}
