package consumersim

import (
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
)

// barrier is a model of a classic group. It plays the leader itself, and never fails.
type barrier struct {
	w          *world
	generation int32
	members    []*barrierMember
	deadline   time.Duration // of the rebalance; 0 if there is none
	closed     bool
}

type barrierMember struct {
	consumer.ClassicMember
	connection uint64
	heard      time.Duration
	waiting    func(consumer.JoinResult, error)
}

func newBarrier(w *world, g consumer.ClassicGroup) *barrier {
	b := &barrier{w: w, generation: g.Generation}
	for _, m := range g.Members {
		b.members = append(b.members, &barrierMember{ClassicMember: m, heard: w.now})
	}
	b.rebalance()
	b.tick()
	return b
}

func (b *barrier) export() consumer.ClassicGroup {
	g := consumer.ClassicGroup{Generation: b.generation, Protocol: protocol}
	for _, m := range b.members {
		g.Members = append(g.Members, m.ClassicMember)
	}
	return g
}

func (b *barrier) close() {
	b.closed = true
	for _, m := range b.members {
		if m.waiting != nil {
			m.waiting(consumer.JoinResult{}, consumer.ErrRebalanceInProgress)
		}
	}
}

func (b *barrier) tick() {
	if b.closed {
		return
	}
	now := b.w.now
	b.remove(func(m *barrierMember) bool {
		return m.waiting == nil && (now-m.heard > sessionTimeout || b.deadline != 0 && now > b.deadline)
	})
	b.complete()
	b.w.after(250*ms, b.tick)
}

func (b *barrier) remove(which func(*barrierMember) bool) {
	b.members = slices.DeleteFunc(b.members, func(m *barrierMember) bool {
		if !which(m) {
			return false
		}
		b.w.removed[m.ID] = b.w.now
		b.rebalance()
		return true
	})
}

func (b *barrier) rebalance() {
	if b.deadline == 0 {
		b.deadline = b.w.now + rebalanceTimeout
	}
}

func (b *barrier) find(id string) *barrierMember {
	if i := slices.IndexFunc(b.members, func(m *barrierMember) bool { return m.ID == id }); i >= 0 {
		return b.members[i]
	}
	return nil
}

func (b *barrier) join(r *consumer.JoinRequest, answer func(consumer.JoinResult, error)) {
	m := b.find(r.MemberID)
	switch {
	case m != nil && r.Connection < m.connection:
		return
	case m == nil && r.MemberID != "":
		answer(consumer.JoinResult{}, consumer.ErrUnknownMember)
		return
	case m == nil:
		b.remove(func(m *barrierMember) bool { return r.InstanceID != "" && m.InstanceID == r.InstanceID })
		m = &barrierMember{ClassicMember: consumer.ClassicMember{ID: name("c", b.w.next()), InstanceID: r.InstanceID,
			SessionTimeout: r.SessionTimeout, RebalanceTimeout: r.RebalanceTimeout}}
		b.members = append(b.members, m)
	}
	m.Protocols, m.connection, m.waiting = r.Protocols, r.Connection, answer
	b.rebalance()
	b.complete()
}

// complete starts the next generation if all members have joined.
func (b *barrier) complete() {
	if b.deadline == 0 || slices.ContainsFunc(b.members, func(m *barrierMember) bool { return m.waiting == nil }) {
		return
	}
	b.generation, b.deadline = b.generation+1, 0
	subscriptions := map[string][]byte{}
	for _, m := range b.members {
		subscriptions[m.ID] = m.Protocols[0].Metadata
	}
	assignments := b.w.lead(subscriptions)
	for _, m := range b.members {
		m.waiting(consumer.JoinResult{MemberID: m.ID, Generation: b.generation, Protocol: protocol}, nil)
		m.Assignment, m.waiting, m.heard = assignments[m.ID], nil, b.w.now
	}
}

// assignment serves both Heartbeat and SyncGroup.
func (b *barrier) assignment(c consumer.Caller) ([]byte, error) {
	m := b.find(c.MemberID)
	switch {
	case m == nil:
		return nil, consumer.ErrUnknownMember
	case c.Generation != b.generation:
		return nil, consumer.ErrIllegalGeneration
	}
	if m.heard = b.w.now; b.deadline != 0 {
		return nil, consumer.ErrRebalanceInProgress
	}
	return m.Assignment, nil
}
