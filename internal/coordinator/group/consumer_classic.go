package group

import (
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// A consumer group serves the classic protocol to members that have not migrated yet, and to administrators who remove members.

// Join implements classicServer.
func (c *consumerMembers) Join(r *JoinRequest, rep *statelog.Reply[JoinResult]) {
	if err := c.checkClassicJoin(r); err != nil {
		rep.Answer(JoinResult{MemberID: r.MemberID}, err)
		return
	}
	c.begin()
	defer c.end()
	res, err := c.state.JoinClassic(&consumer.JoinRequest{MemberID: r.MemberID, InstanceID: r.InstanceID, Client: consumer.Client(r.Client),
		ProtocolType: r.ProtocolType, Protocols: convertProtocols[consumer.Protocol](r.Protocols), SessionTimeout: r.SessionTimeout,
		RebalanceTimeout: r.RebalanceTimeout, RequireKnownMember: r.RequireKnownMember, Connection: r.Connection})
	if err != nil {
		rep.Answer(JoinResult{MemberID: res.MemberID}, err)
		return
	}
	answerDurable(c.g, rep, JoinResult{MemberID: res.MemberID, Generation: res.Generation, ProtocolType: consumer.ProtocolType, Protocol: res.Protocol}, nil)
}

// checkClassicJoin returns an error if the sender is not a member and cannot become one.
func (c *consumerMembers) checkClassicJoin(r *JoinRequest) error {
	s := c.Settings()
	switch {
	case !s.Upgrade && !s.Downgrade && !c.state.Has(r.MemberID, ""):
		return ErrInconsistentProtocol
	case !c.state.Has(r.MemberID, r.InstanceID):
		return c.g.AdmitMember(r.Bytes())
	}
	return nil
}

// Sync implements classicServer.
func (c *consumerMembers) Sync(r *SyncRequest, rep *statelog.Reply[SyncResult]) {
	c.begin()
	defer c.end()
	res, err := c.state.SyncClassic(consumer.Caller{MemberID: r.MemberID, InstanceID: r.InstanceID, Generation: r.Generation}, r.ProtocolType, r.Protocol)
	if err != nil {
		rep.Answer(SyncResult{}, err)
		return
	}
	answerDurable(c.g, rep, SyncResult{ProtocolType: consumer.ProtocolType, Protocol: res.Protocol, Assignment: res.Assignment}, nil)
}

// Heartbeat implements classicServer.
func (c *consumerMembers) Heartbeat(r *HeartbeatRequest) error {
	c.begin()
	defer c.end()
	return c.state.HeartbeatClassic(consumer.Caller{MemberID: r.MemberID, InstanceID: r.InstanceID, Generation: r.Generation})
}

// Leave implements classicServer. It removes members of both protocols.
func (c *consumerMembers) Leave(members []LeaveMember) ([]error, error) {
	leavers := make([]consumer.Leaver, len(members))
	for i, l := range members {
		leavers[i] = consumer.Leaver{MemberID: l.MemberID, InstanceID: l.InstanceID}
	}
	c.begin()
	defer c.end()
	results, err := c.state.Leave(leavers)
	for i, refused := range results {
		if l := members[i]; refused == nil {
			c.m.log.Info("member left", "group", c.g.id, "member", l.MemberID, "instance", l.InstanceID, "reason", l.Reason)
		}
	}
	return results, err
}
