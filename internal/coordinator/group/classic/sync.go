package classic

import (
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// Sync handles SyncGroup. Followers wait for the leader's request, which carries the assignments.
func (g *Group) Sync(r *SyncRequest, rep *statelog.Reply[SyncResult]) {
	refuse := func(err error) { rep.Answer(SyncResult{}, err) }
	if err := g.check(r.MemberID, r.InstanceID); err != nil {
		refuse(err)
		return
	}
	switch {
	case g.generation != r.Generation:
		refuse(ErrIllegalGeneration)
		return
	case r.ProtocolType != nil && *r.ProtocolType != g.protocolType, r.Protocol != nil && *r.Protocol != g.protocol:
		refuse(ErrInconsistentProtocol)
		return
	}
	mem := g.members[r.MemberID]
	switch g.state {
	case PreparingRebalance:
		refuse(ErrRebalanceInProgress)
	case CompletingRebalance:
		g.answerSync(mem, SyncResult{}, ErrRebalanceInProgress) // an earlier request, on an abandoned connection
		mem.sync = rep
		g.noteSync(mem)
		if g.leader == mem.id {
			g.assign(r.Assignments)
		}
	case Stable:
		g.noteSync(mem)
		g.touch(mem)
		rep.Answer(g.synced(mem), nil)
	default:
		refuse(ErrUnknownMember)
	}
}

// noteSync records that the member has requested its assignment.
func (g *Group) noteSync(mem *member) {
	delete(g.pendingSync, mem.id)
	if len(g.pendingSync) == 0 {
		g.journal.Timers.Cancel(&g.syncTimer)
	}
}

// assign stores the leader's assignments and sends them to the members once they are durable. Members without one get an empty assignment.
func (g *Group) assign(list []Assignment) {
	assignments := make(map[string][]byte, len(list))
	for _, a := range list {
		if g.members[a.MemberID] != nil {
			assignments[strings.Clone(a.MemberID)] = slices.Clone(a.Data)
		}
	}
	generation := g.generation
	err := g.storeAssignments(assignments, func(err error) {
		// Meanwhile a member may have joined or left and started another rebalance. After an error the whole machine is dropped.
		if err != nil || g.state != CompletingRebalance || g.generation != generation {
			return
		}
		g.enter(Stable)
		g.cfg.Logger.Info("group is stable", "group", g.id, "generation", g.generation, "members", len(g.members))
		for _, mem := range g.ordered() {
			mem.assignment = assignments[mem.id]
			g.recost(mem)
			if mem.sync != nil {
				g.touch(mem)
				g.answerSync(mem, g.synced(mem), nil)
			}
		}
	})
	if err != nil {
		g.cfg.Logger.Warn("cannot store assignment", "group", g.id, "generation", g.generation, "error", err)
		g.failSync(err)
		g.prepare("assignment could not be stored")
	}
}

// Heartbeat handles Heartbeat.
func (g *Group) Heartbeat(r *HeartbeatRequest) error {
	if err := g.check(r.MemberID, r.InstanceID); err != nil {
		return err
	}
	if g.generation != r.Generation {
		return ErrIllegalGeneration
	}
	g.touch(g.members[r.MemberID])
	if g.state == PreparingRebalance {
		return ErrRebalanceInProgress
	}
	return nil
}

// Leave handles LeaveGroup. It returns one error (or nil) for each member. The caller answers when the group's records are durable.
func (g *Group) Leave(members []LeaveMember) []error {
	results, left := make([]error, len(members)), false
	for i, l := range members {
		results[i] = g.leaveOne(l)
		left = left || results[i] == nil
	}
	if left {
		switch g.state {
		case Stable, CompletingRebalance:
			g.prepare("members left")
		case PreparingRebalance:
			g.progress()
		}
	}
	return results
}

func (g *Group) leaveOne(l LeaveMember) error {
	id := l.MemberID
	switch {
	case id == "": // an administrator removes static members by instance id
		if id = g.static[l.InstanceID]; l.InstanceID == "" || id == "" {
			return ErrUnknownMember
		}
	case g.pending[id] != nil:
		g.dropPending(id)
		g.cfg.Logger.Info("pending member left", "group", g.id, "member", id)
		return nil
	default:
		if err := g.check(id, l.InstanceID); err != nil {
			return err
		}
	}
	g.cfg.Logger.Info("member left", "group", g.id, "member", id, "reason", l.Reason)
	g.expel(g.members[id], ErrUnknownMember)
	return nil
}
