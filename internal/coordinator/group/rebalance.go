package group

import (
	"time"
)

// rebalance starts a rebalance, or continues the one in progress.
func (m *machine) rebalance(g *group, why string) {
	if g.state == PreparingRebalance {
		m.progress(g)
		return
	}
	m.prepare(g, why)
}

// prepare starts a rebalance: all members have to rejoin. A group that was empty first waits for more members.
func (m *machine) prepare(g *group, why string) {
	if g.state == CompletingRebalance {
		m.failSync(g, ErrRebalanceInProgress)
	}
	m.timers.cancel(&g.syncTimer)
	m.log.Info("group rebalancing", "group", g.id, "generation", g.generation, "members", len(g.members), "from", g.state.String(), "why", why)
	initial := g.state == Empty
	m.enter(g, PreparingRebalance)
	g.fromEmpty, g.newMember = initial, false
	if delay := m.cfg.InitialRebalanceDelay; initial && delay > 0 {
		m.delayJoin(g, delay, max(g.rebalanceTimeout()-delay, 0))
		return
	}
	if initial || g.allJoined() {
		m.complete(g)
		return
	}
	m.armJoin(g)
}

func (m *machine) enter(g *group, s State) { g.state, g.sinceMs = s, m.nowMs() }

// delayJoin waits for the first members of a group. If a member joined during the delay it waits again, up to the rebalance timeout.
func (m *machine) delayJoin(g *group, delay, remaining time.Duration) {
	g.joinTimer.fire = func() {
		if g.newMember && remaining > 0 {
			g.newMember = false
			m.delayJoin(g, min(m.cfg.InitialRebalanceDelay, remaining), max(remaining-delay, 0))
			return
		}
		m.complete(g)
	}
	m.arm(&g.joinTimer, delay)
}

func (m *machine) armJoin(g *group) {
	g.joinTimer.fire = func() { m.complete(g) }
	m.arm(&g.joinTimer, g.rebalanceTimeout())
}

// progress completes the join phase when all members have joined, except during the initial delay.
func (m *machine) progress(g *group) {
	if g.state == PreparingRebalance && !g.fromEmpty && g.allJoined() {
		m.complete(g)
	}
}

// complete ends the join phase and begins the next generation. Dynamic members that have not joined are removed; static members stay.
func (m *machine) complete(g *group) {
	m.timers.cancel(&g.joinTimer)
	for _, mem := range g.ordered() {
		if mem.join == nil && mem.instanceID == "" {
			m.log.Info("member did not rejoin", "group", g.id, "member", mem.id)
			m.expel(g, mem, ErrUnknownMember)
		}
	}
	if leader := g.members[g.leader]; leader != nil && leader.join == nil {
		joined := g.first(func(mem *member) bool { return mem.join != nil })
		if joined == nil { // only absent static members: wait until one rejoins or their sessions end
			m.armJoin(g)
			return
		}
		g.leader = joined.id
	}
	g.generation++
	clear(g.pendingSync)
	if len(g.members) == 0 {
		m.becomeEmpty(g)
		return
	}
	m.begin(g)
}

// begin answers the joins with the new generation. The leader then sends the assignment.
func (m *machine) begin(g *group) {
	g.protocol = g.choose()
	g.refreshSubscribed()
	m.enter(g, CompletingRebalance)
	m.log.Info("group generation started", "group", g.id, "generation", g.generation, "members", len(g.members), "protocol", g.protocol,
		"leader", g.leader)
	for _, mem := range g.ordered() {
		mem.isNew = false
		g.pendingSync[mem.id] = struct{}{}
		m.touch(mem)
		g.answerJoin(mem, g.joined(mem), nil)
	}
	generation := g.generation
	g.syncTimer.fire = func() { m.syncExpired(g, generation) }
	m.arm(&g.syncTimer, g.rebalanceTimeout())
}

// becomeEmpty stores the group as empty, so that its generation number is kept and the retention of its offsets starts.
func (m *machine) becomeEmpty(g *group) {
	g.protocol, g.leader = "", ""
	g.refreshSubscribed()
	m.enter(g, Empty)
	m.log.Info("group is empty", "group", g.id, "generation", g.generation)
	if err := m.store(g, encodeGroup(g, nil), nil); err != nil {
		// The log still holds the last generation: after a reload its members' sessions expire, and the group becomes empty again.
		m.log.Warn("cannot store empty group", "group", g.id, "error", err)
	}
}

// syncExpired removes members that joined the generation but did not request their assignment.
func (m *machine) syncExpired(g *group, generation int32) {
	if g.generation != generation || len(g.pendingSync) == 0 || (g.state != CompletingRebalance && g.state != Stable) {
		return
	}
	for id := range g.pendingSync {
		if mem := g.members[id]; mem != nil {
			m.log.Info("member did not sync", "group", g.id, "member", id)
			m.expel(g, mem, ErrUnknownMember)
		}
	}
	clear(g.pendingSync)
	m.prepare(g, "members did not sync in time")
}

// failSync answers all waiting SyncGroups with an error and clears the assignments.
func (m *machine) failSync(g *group, err error) {
	for _, mem := range g.ordered() {
		mem.assignment = nil
		m.recost(mem)
		if mem.sync != nil {
			m.touch(mem)
			g.answerSync(mem, SyncResult{}, err)
		}
	}
}

// touch restarts the member's session timer.
func (m *machine) touch(mem *member) { m.arm(&mem.session, mem.sessionTimeout) }

// watch makes the session timer remove the member when it fires.
func (m *machine) watch(g *group, mem *member) {
	mem.session.fire = func() { m.sessionExpired(g, mem) }
}

func (m *machine) sessionExpired(g *group, mem *member) {
	if !mem.isNew && (mem.join != nil || mem.sync != nil) {
		return // it cannot send heartbeats while its request waits; the session restarts with the answer
	}
	if late := m.now.Sub(mem.session.due); late > pauseGrace {
		m.arm(&mem.session, min(late, mem.sessionTimeout))
		return
	}
	m.log.Info("member's session ended", "group", g.id, "member", mem.id, "timeout_ms", mem.sessionTimeout.Milliseconds())
	m.expel(g, mem, ErrUnknownMember)
	m.rebalance(g, "session of "+mem.id+" ended")
}

// expel removes a member and answers its waiting requests with err.
func (m *machine) expel(g *group, mem *member, err error) {
	m.timers.cancel(&mem.session)
	g.answerJoin(mem, JoinResult{}, err)
	g.answerSync(mem, SyncResult{}, err)
	g.take(mem)
	m.usage.bytes.Add(-mem.cost)
	mem.cost = 0
}

// dropPending revokes a member id that has not joined yet.
func (m *machine) dropPending(g *group, id string) {
	if t := g.pending[id]; t != nil {
		m.timers.cancel(t)
		delete(g.pending, id)
		m.usage.bytes.Add(-pendingCost(id))
	}
}

func pendingCost(id string) int64 { return int64(len(id)) + 200 }
