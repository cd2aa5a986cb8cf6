package main

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// classicConsumer is a member with the classic protocol that subscribes to one topic.
type classicConsumer struct {
	p                *probe
	coordinator      int32
	group, id, topic string
	generation       int32
}

// join joins as a member that has given up all its partitions.
func (m *classicConsumer) join() *kmsg.JoinGroupResponse {
	req := joinReq(m.group, m.id, nil, "range")
	req.Protocols[0].Metadata = subscription(m.topic)
	r := m.p.must(m.coordinator, 5, req).(*kmsg.JoinGroupResponse)
	if m.id = r.MemberID; r.ErrorCode == kerr.MemberIDRequired.Code {
		return m.join()
	}
	m.p.noErrors("join", r)
	m.p.memberName(m.id)
	m.generation = r.Generation
	return r
}

// sync returns the member's partitions. A leader assigns itself the given ones.
func (m *classicConsumer) sync(partitions ...int32) []int32 {
	req := syncReq(m.group, m.generation, m.id)
	if len(partitions) > 0 {
		a := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: m.topic, Partitions: partitions}}}
		req = syncReq(m.group, m.generation, m.id, m.id, string(a.AppendTo(nil)))
	}
	r := m.p.must(m.coordinator, 5, req).(*kmsg.SyncGroupResponse)
	m.p.noErrors("sync", r)
	var a kmsg.ConsumerMemberAssignment
	if err := a.ReadFrom(r.MemberAssignment); err != nil {
		m.p.fail("assignment: %v", err)
	}
	var all []int32
	for _, t := range a.Topics {
		all = append(all, t.Partitions...)
	}
	slices.Sort(all)
	return all
}

func (m *classicConsumer) beat(what string) {
	m.p.try(what, m.coordinator, 4, beatReq(m.group, m.generation, m.id))
}

func init() {
	add("group848/migration/there-and-back", cgNeeds, func(p *probe) {
		g, c := p.configuredGroup("g")
		t := p.topic("t", 2)
		old := &classicConsumer{p: p, coordinator: c, group: g, topic: t}
		old.join()
		p.line("the classic member has %v", old.sync(0, 1))
		p.listed(c, g)
		a := p.consumer(c, g, "a", str("static"), t)
		p.line("a member with the consumer protocol joins, and has %v", a.partitions())
		p.listed(c, g)
		old.beat("the classic member's heartbeat")
		p.try("its commit", c, 8, commitReq(g, old.generation, old.id, t, 0, 5))
		p.try("its commit with another generation", c, 8, commitReq(g, old.generation+5, old.id, t, 0, 5))
		r := old.join()
		p.line("it joins again: leader %q, %d members, protocol %s; it has %v", r.LeaderID, len(r.Members), *r.Protocol, old.sync())
		p.converge(a)
		p.line("the other has %v", a.partitions())
		old.beat("the classic member's heartbeat")
		p.try("a heartbeat with another generation", c, 4, beatReq(g, old.generation+1, old.id))
		p.try("a classic join with another assignor", c, 3, joinReq(g, "", nil, "sticky"))
		p.hideEpochs()
		p.say(c, 1, cgDescribe(g))
		a.epoch = -1
		p.try("the member with the consumer protocol leaves", c, 1, a.request())
		p.listed(c, g)
		old.beat("the classic member's heartbeat")
		r = old.join()
		p.line("it joins again: leader %v, %d members; it has %v", r.LeaderID == old.id, len(r.Members), old.sync(0, 1))
		p.listed(c, g)
		p.say(c, 8, p.offsetsReq(8, g, t, 0))
	})
	add("group848/migration/classic-member-joins", cgNeeds, func(p *probe) {
		g, c := p.configuredGroup("g")
		t := p.topic("t", 2)
		a := p.consumer(c, g, "a", str("static"), t)
		a.await(2)
		old := &classicConsumer{p: p, coordinator: c, group: g, topic: t}
		old.join()
		p.line("the classic member has %v", old.sync())
		old.beat("while the other has its partition")
		a.await(1)
		a.beat()
		old.beat("after the other has given it up")
		old.join()
		p.line("the classic member has %v", old.sync())
		p.try("it leaves", c, 5, leaveReq(g, old.id, nil))
		a.await(2)
		p.listed(c, g)
	})
	add("group848/migration/empty-groups", cgNeeds, func(p *probe) {
		g, c := p.configuredGroup("g")
		t := p.topic("t", 1)
		p.noErrors("commit", p.must(c, 8, commitReq(g, -1, "", t, 0, 5)))
		p.listed(c, g)
		a := p.consumer(c, g, "a", nil, t)
		a.await(1)
		p.listed(c, g)
		p.try("leave", c, 1, cgBeat(g, a.id, -1))
		old := &classicConsumer{p: p, coordinator: c, group: g, topic: t}
		old.join()
		old.sync(0)
		p.listed(c, g)
		p.say(c, 8, p.offsetsReq(8, g, t, 0))
	})
	add("group848/migration/refused", cgNeeds, func(p *probe) {
		t := p.topic("t", 1)
		g, c := p.group("g")
		req := joinReq(g, "", nil, "default")
		req.ProtocolType = "connect"
		p.noErrors("join", p.must(c, 3, req))
		p.try("into a group of another protocol type", c, 1, cgBeat(g, p.memberID("a"), 0, t))
		p.listed(c, g)
		h, c, _, _ := p.stableGroup("h")
		p.try("into a group whose assignment is not a consumer's", c, 1, cgBeat(h, p.memberID("a"), 0, t))
		p.listed(c, h)
	})
}
