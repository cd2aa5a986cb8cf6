package classic

import (
	"time"
)

// pauseGrace is how late an expired session may be detected. A longer delay means that this process was paused, not that the member was
// silent; the session is then extended by the lost time.
const pauseGrace = time.Second

// rebalance starts a rebalance, or continues the one in progress.
func (g *Group) rebalance(why string) {
	if g.state == PreparingRebalance {
		g.progress()
		return
	}
	g.prepare(why)
}

// prepare starts a rebalance: all members have to rejoin. A group that was empty first waits for more members.
func (g *Group) prepare(why string) {
	if g.state == CompletingRebalance {
		g.failSync(ErrRebalanceInProgress)
	}
	g.journal.Timers.Cancel(&g.syncTimer)
	g.cfg.Logger.Info("group rebalancing", "group", g.id, "generation", g.generation, "members", len(g.members), "from", g.state.String(), "why", why)
	g.host.Rebalancing()
	initial := g.state == Empty
	g.enter(PreparingRebalance)
	g.fromEmpty, g.newMember = initial, false
	if delay := g.cfg.InitialRebalanceDelay; initial && delay > 0 {
		g.delayJoin(delay, max(g.rebalanceTimeout()-delay, 0))
		return
	}
	if initial || g.allJoined() {
		g.complete()
		return
	}
	g.armJoin()
}

func (g *Group) enter(s State) { g.state, g.sinceMs = s, g.journal.NowMs() }

// delayJoin waits for the first members of a group. If a member joined during the delay it waits again, up to the rebalance timeout.
func (g *Group) delayJoin(delay, remaining time.Duration) {
	g.joinTimer.Fire = func() {
		if g.newMember && remaining > 0 {
			g.newMember = false
			g.delayJoin(min(g.cfg.InitialRebalanceDelay, remaining), max(remaining-delay, 0))
			return
		}
		g.complete()
	}
	g.journal.Arm(&g.joinTimer, delay)
}

func (g *Group) armJoin() {
	g.joinTimer.Fire = func() { g.complete() }
	g.journal.Arm(&g.joinTimer, g.rebalanceTimeout())
}

// progress completes the join phase when all members have joined, except during the initial delay.
func (g *Group) progress() {
	if g.state == PreparingRebalance && !g.fromEmpty && g.allJoined() {
		g.complete()
	}
}

// complete ends the join phase and begins the next generation. Dynamic members that have not joined are removed; static members stay.
func (g *Group) complete() {
	g.journal.Timers.Cancel(&g.joinTimer)
	for _, mem := range g.ordered() {
		if mem.join == nil && mem.instanceID == "" {
			g.cfg.Logger.Info("member did not rejoin", "group", g.id, "member", mem.id)
			g.expel(mem, ErrUnknownMember)
		}
	}
	if leader := g.members[g.leader]; leader != nil && leader.join == nil {
		joined := g.first(func(mem *member) bool { return mem.join != nil })
		if joined == nil { // only absent static members: wait until one rejoins or their sessions end
			g.armJoin()
			return
		}
		g.leader = joined.id
	}
	g.generation++
	clear(g.pendingSync)
	if len(g.members) == 0 {
		g.becomeEmpty()
		return
	}
	g.begin()
}

// begin answers the joins with the new generation. The leader then sends the assignment.
func (g *Group) begin() {
	g.protocol = g.choose()
	g.refreshSubscribed()
	g.enter(CompletingRebalance)
	g.cfg.Logger.Info("group generation started", "group", g.id, "generation", g.generation, "members", len(g.members), "protocol", g.protocol,
		"leader", g.leader)
	for _, mem := range g.ordered() {
		mem.isNew = false
		g.pendingSync[mem.id] = struct{}{}
		g.touch(mem)
		g.answerJoin(mem, g.joined(mem), nil)
	}
	generation := g.generation
	g.syncTimer.Fire = func() { g.syncExpired(generation) }
	g.journal.Arm(&g.syncTimer, g.rebalanceTimeout())
}

// becomeEmpty stores the group as empty, so that its generation number is kept and the retention of its offsets starts.
func (g *Group) becomeEmpty() {
	g.protocol, g.leader = "", ""
	g.refreshSubscribed()
	g.enter(Empty)
	g.cfg.Logger.Info("group is empty", "group", g.id, "generation", g.generation)
	if err := g.store(g.encode(nil), nil); err != nil {
		// The log still holds the last generation: after a reload its members' sessions expire, and the group becomes empty again.
		g.cfg.Logger.Warn("cannot store empty group", "group", g.id, "error", err)
	}
}

// syncExpired removes members that joined the generation but did not request their assignment.
func (g *Group) syncExpired(generation int32) {
	if g.generation != generation || len(g.pendingSync) == 0 || (g.state != CompletingRebalance && g.state != Stable) {
		return
	}
	for id := range g.pendingSync {
		if mem := g.members[id]; mem != nil {
			g.cfg.Logger.Info("member did not sync", "group", g.id, "member", id)
			g.expel(mem, ErrUnknownMember)
		}
	}
	clear(g.pendingSync)
	g.prepare("members did not sync in time")
}

// failSync answers all waiting SyncGroups with an error and clears the assignments.
func (g *Group) failSync(err error) {
	for _, mem := range g.ordered() {
		mem.assignment = nil
		g.recost(mem)
		if mem.sync != nil {
			g.touch(mem)
			g.answerSync(mem, SyncResult{}, err)
		}
	}
}

// touch restarts the member's session timer.
func (g *Group) touch(mem *member) { g.journal.Arm(&mem.session, mem.sessionTimeout) }

// watch makes the session timer remove the member when it fires.
func (g *Group) watch(mem *member) {
	mem.session.Fire = func() { g.sessionExpired(mem) }
}

func (g *Group) sessionExpired(mem *member) {
	if !mem.isNew && (mem.join != nil || mem.sync != nil) {
		return // it cannot send heartbeats while its request waits; the session restarts with the answer
	}
	if late := g.journal.Now.Sub(mem.session.Due()); late > pauseGrace {
		g.journal.Arm(&mem.session, min(late, mem.sessionTimeout))
		return
	}
	g.cfg.Logger.Info("member's session ended", "group", g.id, "member", mem.id, "timeout_ms", mem.sessionTimeout.Milliseconds())
	g.expel(mem, ErrUnknownMember)
	g.rebalance("session of " + mem.id + " ended")
}

// expel removes a member and answers its waiting requests with err.
func (g *Group) expel(mem *member, err error) {
	g.journal.Timers.Cancel(&mem.session)
	g.answerJoin(mem, JoinResult{}, err)
	g.answerSync(mem, SyncResult{}, err)
	g.take(mem)
	g.host.Account(0, 0, -mem.cost)
	mem.cost = 0
}

// ExpelAll removes all members, as if their sessions had ended.
func (g *Group) ExpelAll(why string) {
	if len(g.members) == 0 {
		return
	}
	for _, mem := range g.ordered() {
		g.expel(mem, ErrUnknownMember)
	}
	g.rebalance(why)
}

// Rebalance makes the members of a stable group rejoin.
func (g *Group) Rebalance(why string) {
	if g.state == Stable {
		g.prepare(why)
	}
}

// dropPending revokes a member id that has not joined yet.
func (g *Group) dropPending(id string) {
	if t := g.pending[id]; t != nil {
		g.journal.Timers.Cancel(t)
		delete(g.pending, id)
		g.host.Account(0, 0, -pendingCost(id))
	}
}

func pendingCost(id string) int64 { return int64(len(id)) + 200 }
