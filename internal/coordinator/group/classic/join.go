package classic

import (
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// Join handles JoinGroup. The caller has checked sizes and the session timeout.
func (g *Group) Join(r *JoinRequest, rep *statelog.Reply[JoinResult]) {
	refuse := func(err error) { rep.Answer(JoinResult{MemberID: r.MemberID}, err) }
	switch {
	case !g.admits(r.MemberID):
		if mem := g.members[r.MemberID]; mem != nil {
			g.expel(mem, ErrGroupFull)
			g.progress()
		}
		g.dropPending(r.MemberID)
		rep.Answer(JoinResult{}, ErrGroupFull)
	case !g.accepts(r.ProtocolType, r.Protocols):
		refuse(ErrInconsistentProtocol)
	case r.MemberID == "":
		g.joinNew(r, rep)
	case g.pending[r.MemberID] != nil:
		if r.InstanceID != "" { // only dynamic members use ids returned by an earlier join
			refuse(ErrInvalidRequest)
			return
		}
		g.addMember(r, r.MemberID, rep)
	default:
		if err := g.check(r.MemberID, r.InstanceID); err != nil {
			refuse(err)
			return
		}
		g.rejoin(g.members[r.MemberID], r, rep)
	}
}

// admits enforces group.max.size. Existing members may rejoin, unless the limit was lowered and others have already filled the group.
func (g *Group) admits(memberID string) bool {
	mem := g.members[memberID]
	switch g.state {
	case PreparingRebalance:
		return (mem != nil && mem.join != nil) || g.joining < g.cfg.MaxGroupSize
	case CompletingRebalance, Stable:
		return mem != nil || len(g.members) < g.cfg.MaxGroupSize
	default:
		return true
	}
}

// joinNew handles the join of a member that has no id yet.
func (g *Group) joinNew(r *JoinRequest, rep *statelog.Reply[JoinResult]) {
	if r.InstanceID != "" {
		id := r.InstanceID + "-" + g.host.NewID()
		if holder := g.static[r.InstanceID]; holder != "" {
			g.replace(g.members[holder], id, r, rep)
			return
		}
		g.addMember(r, id, rep)
		return
	}
	id := r.Client.ID + "-" + g.host.NewID()
	if !r.RequireKnownMember {
		g.addMember(r, id, rep)
		return
	}
	if len(g.pending) >= g.cfg.MaxPending {
		rep.Answer(JoinResult{}, ErrGroupFull)
		return
	}
	if err := g.host.AdmitMember(r.Bytes()); err != nil {
		rep.Answer(JoinResult{}, err)
		return
	}
	t := &statelog.Timer{}
	t.Fire = func() {
		g.dropPending(id)
		g.progress()
		g.host.Idle()
	}
	g.pending[id] = t
	g.host.Account(0, 0, pendingCost(id))
	g.journal.Arm(t, r.SessionTimeout)
	rep.Answer(JoinResult{MemberID: id}, ErrMemberIDRequired)
}

// addMember adds the caller as a member that waits for the next generation.
func (g *Group) addMember(r *JoinRequest, id string, rep *statelog.Reply[JoinResult]) {
	if err := g.host.AdmitMember(r.Bytes()); err != nil {
		rep.Answer(JoinResult{MemberID: r.MemberID}, err)
		return
	}
	g.dropPending(id)
	mem := &member{id: strings.Clone(id), instanceID: strings.Clone(r.InstanceID), isNew: true, join: rep}
	g.update(mem, r)
	if g.state == PreparingRebalance && g.fromEmpty {
		g.newMember = true
	}
	g.add(mem, strings.Clone(r.ProtocolType))
	g.watch(mem)
	g.recost(mem)
	// The session starts with the answer. Until then the member cannot send heartbeats, and its connection may be gone.
	g.journal.Arm(&mem.session, g.cfg.NewMemberTimeout)
	g.rebalance("member " + mem.id + " joins")
}

// update copies the member's fields from a join request.
func (g *Group) update(mem *member, r *JoinRequest) {
	mem.client = Client{ID: strings.Clone(r.Client.ID), Host: strings.Clone(r.Client.Host)}
	mem.sessionTimeout, mem.rebalanceTimeout = r.SessionTimeout, r.RebalanceTimeout
	mem.protocols = make([]Protocol, len(r.Protocols))
	for i, p := range r.Protocols {
		mem.protocols[i] = Protocol{Name: strings.Clone(p.Name), Metadata: slices.Clone(p.Metadata)}
	}
}

// rejoin handles the join of an existing member.
func (g *Group) rejoin(mem *member, r *JoinRequest, rep *statelog.Reply[JoinResult]) {
	same := mem.sameProtocols(r.Protocols)
	switch {
	case g.state == PreparingRebalance:
	case g.state == CompletingRebalance && same: // the answer to its first join was lost
		rep.Answer(g.joined(mem), nil)
		return
	case g.state == Stable && same && g.leader != mem.id: // nothing changed; a leader that rejoins requests a new assignment
		rep.Answer(g.joined(mem), nil)
		return
	case g.state == Empty:
		rep.Answer(JoinResult{MemberID: r.MemberID}, ErrUnknownMember)
		return
	}
	if err := g.admitChange(mem, r); err != nil {
		rep.Answer(JoinResult{MemberID: r.MemberID}, err)
		return
	}
	g.change(mem, r, rep)
	g.rebalance("member " + mem.id + " rejoins in state " + g.state.String())
}

// admitChange returns an error if a join makes a member larger than the budget allows.
func (g *Group) admitChange(mem *member, r *JoinRequest) error {
	before := len(mem.client.ID) + protocolBytes(mem.protocols)
	return g.host.Admit(int64(len(r.Client.ID) + protocolBytes(r.Protocols) - before))
}

// Bytes estimates the memory of the member that the request adds.
func (r *JoinRequest) Bytes() int64 {
	names := 2*len(r.InstanceID) + 2*len(r.Client.ID) + len(r.Client.Host) // one of them begins its id
	return int64(memberOverhead + names + protocolBytes(r.Protocols))
}

// change updates a member's metadata and makes its join wait. If an earlier join of this member is still waiting, it
// came from an abandoned connection.
func (g *Group) change(mem *member, r *JoinRequest, rep *statelog.Reply[JoinResult]) {
	g.answerJoin(mem, JoinResult{MemberID: mem.id}, ErrRebalanceInProgress)
	g.count(mem.protocols, -1)
	g.update(mem, r)
	g.count(mem.protocols, 1)
	g.recost(mem)
	g.setJoin(mem, rep)
}

// replace handles a static member that rejoins without its id. It takes the old member's place under a new id.
func (g *Group) replace(old *member, id string, r *JoinRequest, rep *statelog.Reply[JoinResult]) {
	if err := g.admitChange(old, r); err != nil {
		rep.Answer(JoinResult{}, err)
		return
	}
	formerLeader := g.leader
	mem := g.takeOver(old, id)
	g.change(mem, r, rep)
	g.touch(mem)
	switch g.state {
	case Stable:
		if g.choose() != g.protocol {
			g.prepare("static member " + mem.instanceID + " changed the protocol")
			return
		}
		g.storeReplaced(mem, formerLeader, r.CanSkipAssignment)
	case CompletingRebalance: // the leader may have received the old id, so its assignment would not match
		g.prepare("static member " + mem.instanceID + " came back under another id")
	default:
		g.progress()
	}
}

// takeOver replaces a static member with a new one. Requests that still wait under the old id are fenced.
func (g *Group) takeOver(old *member, id string) *member {
	g.answerJoin(old, JoinResult{MemberID: old.id}, ErrFencedInstance)
	g.answerSync(old, SyncResult{}, ErrFencedInstance)
	g.journal.Timers.Cancel(&old.session)
	g.host.Account(0, 0, -old.cost)
	mem := &member{id: id, instanceID: old.instanceID, order: old.order, protocols: old.protocols, assignment: old.assignment}
	delete(g.members, old.id)
	g.members[id], g.static[mem.instanceID] = mem, id
	if _, ok := g.pendingSync[old.id]; ok {
		delete(g.pendingSync, old.id)
		g.pendingSync[id] = struct{}{}
	}
	if g.leader == old.id {
		g.leader = id
	}
	g.watch(mem)
	return mem
}

// storeReplaced answers a static member that rejoined a stable group with the current generation, once its new id is stored.
func (g *Group) storeReplaced(mem *member, formerLeader string, canSkip bool) {
	rep := mem.join
	g.setJoin(mem, nil)
	assignments := map[string][]byte{}
	for _, each := range g.members {
		assignments[each.id] = each.assignment
	}
	g.refreshSubscribed()
	generation := g.generation
	err := g.store(g.encode(assignments), func(err error) {
		if err != nil {
			rep.Answer(JoinResult{}, err)
			return
		}
		if g.generation != generation || g.members[mem.id] != mem {
			rep.Answer(JoinResult{}, ErrUnknownMember) // it was replaced or removed meanwhile and has to rejoin
			return
		}
		res := g.joined(mem)
		if canSkip {
			res.SkipAssignment = g.leader == mem.id
		} else { // an old client would compute an assignment if it were named leader
			res.LeaderID, res.Members = formerLeader, nil
		}
		g.touch(mem)
		rep.Answer(res, nil)
	})
	if err != nil {
		g.cfg.Logger.Warn("cannot store static member", "group", g.id, "instance", mem.instanceID, "error", err)
		rep.Answer(JoinResult{}, err)
	}
}

// Abandon removes the member whose waiting join came from a closed connection. A client that never received its member id cannot return as
// that member, so the rebalance does not wait for it.
func (g *Group) Abandon(rep *statelog.Reply[JoinResult]) {
	if mem := g.first(func(mem *member) bool { return mem.join == rep }); mem != nil {
		g.cfg.Logger.Info("member left before it joined", "group", g.id, "member", mem.id)
		g.expel(mem, ErrUnknownMember)
		g.progress()
	}
}
