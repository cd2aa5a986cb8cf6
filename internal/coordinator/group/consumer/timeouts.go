package consumer

import (
	"cmp"
	"slices"
	"time"
)

const (
	// tickInterval is the least time between two searches for timeouts. A search visits every member, so that heartbeats need no heap.
	tickInterval = 50 * time.Millisecond
	// tickRetry is how long Tick waits after the log has refused a removal.
	tickRetry = time.Second
)

// Deadline returns when Tick must be called next. Any call that changes the group may bring it forward.
func (g *Group) Deadline() (at time.Time, ok bool) { return g.due, !g.due.IsZero() }

func (g *Group) wakeAt(t time.Time) {
	if !t.IsZero() && (g.due.IsZero() || t.Before(g.due)) {
		g.due = t
	}
}

func (g *Group) extendSession(m *member) {
	if m.classic() {
		m.sessionEnd = g.host.Now().Add(duration(m.metadata.classic.sessionTimeoutMs))
	} else {
		m.sessionEnd = g.host.Now().Add(g.host.Settings().SessionTimeout)
	}
	g.wakeAt(m.sessionEnd)
}

// awaitMember starts the member's rebalance timeout.
func (g *Group) awaitMember(m *member) {
	m.rebalanceEnd = g.host.Now().Add(duration(m.metadata.rebalanceTimeoutMs))
	g.wakeAt(m.rebalanceEnd)
}

func duration(ms int32) time.Duration { return time.Duration(ms) * time.Millisecond }
func millis(d time.Duration) int32    { return int32(min(d.Milliseconds(), 1<<31-1)) }

// overdue returns why the member must be removed (C7, C8), or nothing.
func (m *member) overdue(now time.Time) string {
	switch {
	case !m.complete():
		return "" // removed by repair
	case !now.Before(m.sessionEnd):
		return "session timeout"
	case !m.rebalanceEnd.IsZero() && !now.Before(m.rebalanceEnd) && m.current.epoch != StaticLeaveEpoch:
		return "rebalance timeout"
	}
	return ""
}

// Tick removes the members whose time is up. If the log refuses that, it sets a new deadline to retry.
func (g *Group) Tick() (removed []Removal, err error) {
	now := g.host.Now()
	if g.due.IsZero() || now.Before(g.due) {
		return nil, nil
	}
	for _, m := range g.members {
		if reason := m.overdue(now); reason != "" {
			removed = append(removed, Removal{m.id, reason})
		}
	}
	slices.SortFunc(removed, func(a, b Removal) int { return cmp.Compare(a.MemberID, b.MemberID) })
	members := make([]*member, len(removed))
	for i, r := range removed {
		members[i] = g.members[r.MemberID]
	}
	if err := g.step(func() error { g.remove(members...); return nil }); err != nil {
		g.due = now.Add(tickRetry)
		return nil, err
	}
	g.schedule(now.Add(tickInterval))
	return removed, nil
}

// schedule sets the deadline to the first timeout, but not before earliest.
func (g *Group) schedule(earliest time.Time) {
	g.due = time.Time{}
	for _, m := range g.members {
		g.wakeAt(m.sessionEnd)
		if m.current.epoch != StaticLeaveEpoch {
			g.wakeAt(m.rebalanceEnd)
		}
	}
	if !g.due.IsZero() && g.due.Before(earliest) {
		g.due = earliest
	}
}

// RemoveAll removes every member. Each learns of it with its next request, and joins again.
func (g *Group) RemoveAll() error {
	members := slices.DeleteFunc(g.sorted(), func(m *member) bool { return !m.complete() })
	return g.step(func() error { g.remove(members...); return nil })
}
