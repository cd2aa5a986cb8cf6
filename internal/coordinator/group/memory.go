package group

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// This file counts the memory of groups in the node's budget, and decides what may be added.

const (
	// groupOverhead estimates the memory of a group without members and offsets, besides its id.
	groupOverhead = 1250
	// typicalMemberBytes stands for a member whose size is not known before it has joined.
	typicalMemberBytes = 1024
)

var (
	errNoRoomForGroup = fmt.Errorf("%w: the coordinator's memory budget for groups is full, "+
		"so it accepts no new group; delete abandoned groups", statelog.ErrStateFull)
	errNoRoomToGrow = fmt.Errorf("%w: the coordinator's memory budget for groups is full, "+
		"and this group has used its part of the reserve", statelog.ErrStateFull)
)

// baseBytes returns the memory of the group without members and offsets.
func (g *group) baseBytes() int64 { return groupOverhead + int64(len(g.id)) }

// size returns the memory of the group, with the offsets of open transactions.
func (g *group) size() int64 { return g.memory + g.m.open.Memory(g.id) }

// Account records a change of the number of live records, of their size, and of the memory in use.
func (g *group) Account(records, bytes, memory int64) {
	g.m.journal.Live.Add(records, bytes)
	g.memory += memory
	g.m.usage.memory.Charge(g.id, memory)
}

// Admit returns an error unless the group may take more memory. A group that does not exist yet
// must fit into the budget, whose last part is kept for small owners. An existing one may use the reserve above it.
func (g *group) Admit(bytes int64) error {
	b := g.m.usage.memory
	if g.m.groups[g.id] != g {
		if !b.AdmitFairly(g.id, g.baseBytes()+bytes) {
			return errNoRoomForGroup
		}
		return nil
	}
	if !b.AdmitGrowthOf(g.id, g.size(), bytes) {
		return errNoRoomToGrow
	}
	return nil
}

// AdmitMember is Admit for a new member. In an existing group it keeps some room back, so that the
// members can still rebalance when no further one is accepted.
func (g *group) AdmitMember(bytes int64) error {
	return g.Admit(bytes + min(g.size()/2, g.m.usage.memory.Limit()/64))
}
