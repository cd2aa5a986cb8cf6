package group

import (
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// classicServer is a membership that can have members of the classic protocol.
type classicServer interface {
	Join(*JoinRequest, *statelog.Reply[JoinResult])
	Sync(*SyncRequest, *statelog.Reply[SyncResult])
	Heartbeat(*HeartbeatRequest) error
	Leave([]LeaveMember) ([]error, error)
}

// classicServer returns the group that answers requests of the classic protocol for an id, or nil.
func (m *machine) classicServer(id string) classicServer {
	if g := m.groups[id]; g != nil {
		s, _ := g.members.(classicServer)
		return s
	}
	return nil
}

// join handles JoinGroup. The caller has checked sizes and the session timeout.
func (m *machine) join(r *JoinRequest, rep *statelog.Reply[JoinResult]) {
	if err := m.prepareJoin(r); err != nil {
		rep.Answer(JoinResult{MemberID: r.MemberID}, err)
		return
	}
	g := m.create(r.Group)
	defer m.forgetUnused(g)
	if s, ok := g.members.(classicServer); ok {
		s.Join(r, rep)
	} else {
		rep.Answer(JoinResult{MemberID: r.MemberID}, ErrInconsistentProtocol)
	}
}

// prepareJoin returns an error if a join would have to create a classic group and cannot. An empty consumer group gives way to it.
func (m *machine) prepareJoin(r *JoinRequest) error {
	g := m.groups[r.Group]
	switch {
	case g != nil && (g.members.kind() != KindConsumer || !g.members.status().empty):
		return nil
	case r.MemberID != "":
		return ErrUnknownMember
	case r.ProtocolType == "" || len(r.Protocols) == 0:
		return ErrInconsistentProtocol
	}
	if err := m.lookup(r.Group).AdmitMember(r.Bytes()); err != nil || g == nil {
		return err
	}
	return m.vacate(g)
}

// abandon removes the member whose first join waits on a closed connection.
func (m *machine) abandon(group string, rep *statelog.Reply[JoinResult]) {
	if c, ok := m.classicServer(group).(classicMembers); ok {
		c.Abandon(rep)
	}
}

// sync handles SyncGroup.
func (m *machine) sync(r *SyncRequest, rep *statelog.Reply[SyncResult]) {
	if s := m.classicServer(r.Group); s != nil {
		s.Sync(r, rep)
	} else {
		rep.Answer(SyncResult{}, ErrUnknownMember)
	}
}

// heartbeat handles Heartbeat.
func (m *machine) heartbeat(r *HeartbeatRequest) error {
	if s := m.classicServer(r.Group); s != nil {
		return s.Heartbeat(r)
	}
	return ErrUnknownMember
}

// leave handles LeaveGroup. It answers when its changes are stored.
func (m *machine) leave(group string, members []LeaveMember, rep *statelog.Reply[[]error]) {
	s := m.classicServer(group)
	if s == nil {
		rep.Answer(slices.Repeat([]error{ErrUnknownMember}, len(members)), nil)
		return
	}
	g := m.groups[group]
	results, err := s.Leave(members)
	answerDurable(g, rep, results, err)
	m.forgetUnused(g)
}

// describe handles DescribeGroups, which knows only classic groups.
func (m *machine) describe(group string) (Description, error) {
	if g := m.find(group); g != nil {
		if c, ok := g.members.(classicMembers); ok {
			return c.Describe(), nil
		}
	}
	return Description{Group: group, State: Dead}, ErrGroupNotFound
}

// list handles ListGroups.
func (m *machine) list(into []Listing) []Listing {
	m.walkVisible(func(g *group) {
		s := g.members.status()
		into = append(into, Listing{Group: g.id, Kind: g.members.kind(), ProtocolType: s.protocolType, State: s.state})
	})
	return into
}
