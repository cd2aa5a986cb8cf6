package consumer

import (
	"bytes"
	"fmt"
	"slices"
	"time"
)

// JoinClassic handles a JoinGroup (C20). The answer waits for no other member.
func (g *Group) JoinClassic(r *JoinRequest) (JoinResult, error) {
	d, owned, err := g.classicMetadata(ClassicMember{ID: r.MemberID, InstanceID: r.InstanceID, Client: r.Client, Protocols: r.Protocols,
		SessionTimeout: r.SessionTimeout, RebalanceTimeout: r.RebalanceTimeout})
	if err != nil {
		return JoinResult{MemberID: r.MemberID}, err
	}
	id := r.MemberID
	if id == "" {
		id = g.host.NewMemberID()
	}
	var m *member
	err = g.step(func() (err error) {
		if err = g.checkJoin(r, d.classic.protocols); err == nil {
			m, err = g.admit(id, d, report{true, owned})
		}
		return err
	})
	switch {
	case err == ErrMemberIDRequired:
		return JoinResult{MemberID: id}, err
	case err != nil:
		return JoinResult{MemberID: r.MemberID}, err
	}
	m.connection = r.Connection
	g.extendSession(m)
	g.awaitMember(m) // until it syncs
	return JoinResult{MemberID: id, Generation: m.current.epoch, Protocol: d.classic.protocols[0].Name}, nil
}

// classicMetadata returns the metadata of a classic member, and the partitions that it says it owns.
func (g *Group) classicMetadata(c ClassicMember) (metadata, grants, error) {
	if tooLong(c.ID) || tooLong(c.InstanceID) || len(c.Protocols) > maxProtocols {
		return metadata{}, nil, fmt.Errorf("%w: an id is longer than %d bytes, or there are more than %d protocols", ErrInvalidRequest,
			maxName, maxProtocols)
	}
	if len(c.Protocols) == 0 {
		return metadata{}, nil, ErrInconsistentProtocol
	}
	s, ok := g.readSubscription(c.Protocols[0].Metadata)
	if !ok {
		return metadata{}, nil, fmt.Errorf("%w: the subscription is malformed", ErrInconsistentProtocol)
	}
	classic := &classicMetadata{sessionTimeoutMs: millis(c.SessionTimeout)}
	for _, p := range c.Protocols {
		if !hasProtocol(classic.protocols, p.Name) {
			classic.protocols = append(classic.protocols, Protocol{p.Name, bytes.Clone(p.Metadata)})
			if other, ok := g.readSubscription(p.Metadata); ok { // some clients list their partitions only for cooperative protocols
				s.owned = append(s.owned, other.owned...)
			}
		}
	}
	return metadata{instanceID: c.InstanceID, rack: s.rack, client: c.Client, topics: s.topics,
		rebalanceTimeoutMs: millis(c.RebalanceTimeout), classic: classic}, s.owned.sort(), nil
}

func hasProtocol(all []Protocol, name string) bool {
	return slices.ContainsFunc(all, func(p Protocol) bool { return p.Name == name })
}

func (g *Group) checkJoin(r *JoinRequest, protocols []Protocol) error {
	if r.ProtocolType != ProtocolType || !slices.ContainsFunc(protocols, g.allSupport) {
		return ErrInconsistentProtocol
	}
	switch {
	case r.MemberID == "" && r.InstanceID == "" && r.RequireKnownMember:
		if err := g.checkRoom(); err != nil {
			return err
		}
		return ErrMemberIDRequired
	case r.MemberID != "" && r.InstanceID != "":
		if _, err := g.find(r.MemberID, r.InstanceID); err != nil {
			return err
		}
	}
	return g.members[r.MemberID].checkConnection(r.Connection)
}

// allSupport reports whether every classic member supports a protocol.
func (g *Group) allSupport(p Protocol) bool { return g.protocols[p.Name] == g.classics }

func (g *Group) classicSender(c Caller) (*member, error) {
	m, err := g.find(c.MemberID, c.InstanceID)
	switch {
	case err != nil:
		return nil, err
	case !m.classic():
		return nil, ErrUnknownMember
	case c.Generation != m.current.epoch:
		return nil, m.wrongEpoch(c.Generation, false)
	}
	return m, nil
}

// SyncClassic handles a SyncGroup. protocolType and protocol are nil before version 5.
func (g *Group) SyncClassic(c Caller, protocolType, protocol *string) (SyncResult, error) {
	m, err := g.classicSender(c)
	if err != nil {
		return SyncResult{}, err
	}
	protocols := m.metadata.classic.protocols
	name := orElse(protocol, protocols[0].Name)
	if orElse(protocolType, ProtocolType) != ProtocolType || !hasProtocol(protocols, name) {
		return SyncResult{}, ErrInconsistentProtocol
	}
	g.extendSession(m)
	if m.current.epoch < g.assignmentEpoch() && m.current.state != unrevoked {
		return SyncResult{}, ErrRebalanceInProgress
	}
	m.rebalanceEnd = time.Time{}
	return SyncResult{Protocol: name, Assignment: g.classicAssignment(m)}, nil
}

// HeartbeatClassic handles a Heartbeat. It returns ErrRebalanceInProgress if the member must join again (C20).
func (g *Group) HeartbeatClassic(c Caller) error {
	m, err := g.classicSender(c)
	if err != nil {
		return err
	}
	g.extendSession(m)
	if err := g.step(func() error { g.updateTarget(); return nil }); err != nil {
		return err
	}
	if !m.complete() { // removed after MissedRecords
		return ErrUnknownMember
	}
	if !g.mustRejoin(m) {
		return nil
	}
	if m.rebalanceEnd.IsZero() {
		g.awaitMember(m)
	}
	return ErrRebalanceInProgress
}

func (g *Group) mustRejoin(m *member) bool {
	if m.current.state == unrevoked || m.current.epoch < g.assignmentEpoch() {
		return true
	}
	return m.current.state == unreleased && !slices.ContainsFunc(g.wanted(m), func(p grant) bool { return g.heldByOther(m, p) })
}

// Leave handles a LeaveGroup, which removes members of either protocol. It returns a result for each.
func (g *Group) Leave(leavers []Leaver) ([]error, error) {
	results := make([]error, len(leavers))
	var members []*member
	for i, l := range leavers {
		if holder := g.instances[l.InstanceID]; holder != nil && l.MemberID == "" {
			l.MemberID = holder.id
		}
		var m *member
		if m, results[i] = g.find(l.MemberID, l.InstanceID); m != nil {
			members = append(members, m)
		}
	}
	if err := g.step(func() error { g.remove(members...); return nil }); err != nil {
		return nil, err
	}
	return results, nil
}
