package main

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumer is a member of a consumer group that follows its assignment.
type consumer struct {
	p           *probe
	coordinator int32
	group, id   string
	instance    *string
	epoch       int32
	owned       []kmsg.ConsumerGroupHeartbeatRequestTopic
}

// consumer joins a group with the range assignor, whose result follows from the labels.
func (p *probe) consumer(c int32, g, label string, instance *string, topics ...string) *consumer {
	m := &consumer{p: p, coordinator: c, group: g, id: p.memberID(label), instance: instance, owned: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
	p.memberName(m.id)
	req := m.request(topics...)
	req.ServerAssignor = str("range")
	m.send(req)
	return m
}

func (m *consumer) request(topics ...string) *kmsg.ConsumerGroupHeartbeatRequest {
	req := cgBeat(m.group, m.id, m.epoch, topics...)
	req.InstanceID, req.Topics = m.instance, m.owned
	return req
}

func (m *consumer) send(req *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
	r := m.p.must(m.coordinator, 1, req).(*kmsg.ConsumerGroupHeartbeatResponse)
	m.p.noErrors("heartbeat", r)
	m.epoch = r.MemberEpoch
	if r.Assignment != nil {
		m.owned = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for _, t := range r.Assignment.Topics {
			m.owned = append(m.owned, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		}
	}
	return r
}

func (m *consumer) beat(topics ...string) *kmsg.ConsumerGroupHeartbeatResponse {
	return m.send(m.request(topics...))
}

func (m *consumer) partitions() []int32 {
	var all []int32
	for _, t := range m.owned {
		all = append(all, t.Partitions...)
	}
	slices.Sort(all)
	return all
}

// await sends heartbeats until the member has n partitions.
func (m *consumer) await(n int) {
	if !m.p.until(func() bool { m.beat(); return len(m.partitions()) == n }) {
		m.p.fail("the member has %d partitions, not %d", len(m.partitions()), n)
	}
}

// converge sends heartbeats until the group of the members is stable.
func (p *probe) converge(members ...*consumer) {
	stable := p.until(func() bool {
		for _, m := range members {
			m.beat()
		}
		d := p.must(members[0].coordinator, 0, cgDescribe(members[0].group)).(*kmsg.ConsumerGroupDescribeResponse)
		return d.Groups[0].State == "Stable"
	})
	if !stable {
		p.fail("the group does not become stable")
	}
}

// try writes the error codes of an answer on one line.
func (p *probe) try(what string, node int32, v int16, req kmsg.Request) kmsg.Response {
	resp := p.must(node, v, req)
	p.line("%s: %s", what, codeSet(resp))
	return resp
}

// listed writes how ListGroups shows a group.
func (p *probe) listed(c int32, g string, types ...string) {
	text := "no"
	for _, l := range p.must(c, 5, &kmsg.ListGroupsRequest{TypesFilter: types}).(*kmsg.ListGroupsResponse).Groups {
		if l.Group == g {
			text = fmt.Sprintf("type %s, protocol type %q, state %s", l.GroupType, l.ProtocolType, l.GroupState)
		}
	}
	p.line("listed among types %v: %s", types, text)
}

func init() {
	add("group848/commit-with-assignment-epoch", needs(append(cgNeeds, need{kmsg.OffsetCommit, 9}, need{kmsg.TxnOffsetCommit, 5})...), commitWithAssignmentEpoch)
	add("group848/static-member", cgNeeds, staticMember)
	add("group848/lost-response", cgNeeds, func(p *probe) {
		g, c := p.configuredGroup("g")
		t, u := p.topic("t", 1), p.topic("u", 1)
		a := p.consumer(c, g, "a", nil, t)
		a.await(1)
		before := *a
		a.beat(t, u)
		a.await(2)
		r := p.try("the previous epoch with what it owned", c, 1, before.request()).(*kmsg.ConsumerGroupHeartbeatResponse)
		p.line("the answer has the new epoch: %v", r.MemberEpoch == a.epoch)
		req := before.request()
		req.Topics = nil
		p.try("the previous epoch without a list of partitions", c, 1, req)
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: p.idOf(t), Partitions: []int32{7}}}
		p.try("the previous epoch with another partition", c, 1, req)
		p.try("an epoch ahead", c, 1, cgBeat(g, a.id, a.epoch+1))
		p.try("the current epoch after these refusals", c, 1, a.request())
		again := p.consumer(c, g, "a", nil, t, u)
		p.line("joining again: the same epoch %v, %d partitions", again.epoch == a.epoch, len(again.partitions()))
	})
	add("group848/administration", cgNeeds, func(p *probe) {
		g, c := p.configuredGroup("g")
		t, u := p.topic("t", 1), p.topic("u", 1)
		a := p.consumer(c, g, "a", nil, t)
		a.await(1)
		p.listed(c, g)
		p.listed(c, g, "Consumer")
		p.listed(c, g, "classic", "share")
		for _, topic := range []string{t, u} {
			p.noErrors("commit", p.must(c, 9, commitReq(g, a.epoch, a.id, topic, 0, 3)))
		}
		p.try("delete the group", c, 2, &kmsg.DeleteGroupsRequest{Groups: []string{g}})
		p.try("delete the offset of a subscribed topic", c, 0, offsetDelete(g, t, 0))
		p.try("delete the offset of another topic", c, 0, offsetDelete(g, u, 0))
		p.try("a classic heartbeat of the member", c, 4, beatReq(g, a.epoch, a.id))
		p.try("a classic sync of the member", c, 3, syncReq(g, a.epoch, a.id))
		p.try("a share heartbeat", c, 1, shareBeat(g, p.memberID("s"), 0, t))
		p.try("remove the member", c, 5, leaveReq(g, a.id, nil))
		p.try("its heartbeat", c, 1, a.request())
		p.listed(c, g)
		p.try("a commit without a member", c, 9, commitReq(g, -1, "", t, 0, 4))
		p.say(c, 8, p.offsetsReq(8, g, ""))
		p.try("delete the group", c, 2, &kmsg.DeleteGroupsRequest{Groups: []string{g}})
		p.listed(c, g)
		p.say(c, 8, p.offsetsReq(8, g, ""))
	})
	add("group848/topic-grows-and-goes", cgNeeds, func(p *probe) {
		g, c := p.configuredGroup("g")
		t := p.topic("t", 1)
		a := p.consumer(c, g, "a", nil, t)
		a.await(1)
		grow := &kmsg.CreatePartitionsRequest{TimeoutMillis: 15000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: t, Count: 3}}}
		p.noErrors("add partitions", p.atController(3, grow))
		a.await(3)
		p.line("after growing: %v", a.partitions())
		p.noErrors("delete topic", p.atController(4, &kmsg.DeleteTopicsRequest{TimeoutMillis: 15000, TopicNames: []string{t}}))
		a.await(0)
		p.converge(a)
		p.hideEpochs()
		p.say(c, 1, cgDescribe(g))
	})
	add("lists/consumer-group-describe", cgNeeds, func(p *probe) {
		g, c := p.configuredGroup("g")
		p.consumer(c, g, "a", nil, p.topic("t", 1)).await(1)
		p.hide("other cases show them", "Members", "Epoch", "AssignmentEpoch")
		req := cgDescribe()
		tryList(p, c, 1, req, "groups", &req.Groups, same(g), same(p.groupAt("never", c)))
	})
}

// commitWithAssignmentEpoch checks KIP-1251: an old epoch is good for the partitions that the member had then and still has.
func commitWithAssignmentEpoch(p *probe) {
	g, c := p.configuredGroup("g")
	t, u, other := p.topic("t", 1), p.topic("u", 1), p.topic("other", 1)
	a := p.consumer(c, g, "a", nil, t)
	a.await(1)
	old := a.epoch
	a.beat(t, u)
	a.await(2)
	x, xc := p.txnID("x")
	pid, pepoch := p.initTxn(xc, x)
	p.noErrors("add offsets", p.settle(xc, 3, addOffsetsReq(x, pid, pepoch, g), kerr.ConcurrentTransactions))
	commit := func(what string, epoch int32, member string, topics ...string) {
		req, inTxn := commitReq(g, epoch, member, topics[0], 0, 1), txnCommitReq(x, g, pid, pepoch, topics[0], 0, 1)
		for _, topic := range topics[1:] {
			req.Topics = append(req.Topics, commitReq(g, epoch, member, topic, 0, 1).Topics...)
			inTxn.Topics = append(inTxn.Topics, txnCommitReq(x, g, pid, pepoch, topic, 0, 1).Topics...)
		}
		inTxn.Generation, inTxn.MemberID = epoch, member
		p.line("%s: %s; in a transaction: v3 %s, v5 %s", what, codeSet(p.must(c, 9, req)), codeSet(p.must(c, 3, inTxn)), codeSet(p.must(c, 5, inTxn)))
	}
	commit("old epoch, old partition", old, a.id, t)
	commit("old epoch, new partition", old, a.id, u)
	commit("old epoch, both", old, a.id, t, u)
	commit("old epoch, a partition that is not assigned", old, a.id, other)
	commit("before the old epoch, old partition", old-1, a.id, t)
	commit("current epoch, a partition that is not assigned", a.epoch, a.id, other)
	commit("an epoch ahead", a.epoch+1, a.id, t)
	commit("unknown member", a.epoch, "nobody", t)
	commit("no member", -1, "", t)
	a.beat(u)
	if len(a.partitions()) != 1 {
		p.fail("the member was not asked to give up a partition")
	}
	commit("old epoch, a partition that it is to give up", old, a.id, t)
	p.converge(a)
	commit("old epoch, a partition that it has given up", old, a.id, t)
	p.noErrors("abort", p.must(xc, 3, endReq(x, pid, pepoch, false)))
}

func staticMember(p *probe) {
	g, c := p.configuredGroup("g")
	t := p.topic("t", 3)
	a, b := p.consumer(c, g, "a", str("two"), t), p.consumer(c, g, "b", str("one"), t)
	p.converge(a, b)
	p.line("ranges follow the instance ids: %v %v", b.partitions(), a.partitions())
	as := func(member string, epoch int32, instance string) *kmsg.ConsumerGroupHeartbeatRequest {
		req := cgBeat(g, member, epoch, t)
		req.InstanceID = str(instance)
		return req
	}
	p.try("a join with an instance id in use", c, 1, as(p.memberID("c"), 0, "two"))
	p.try("a heartbeat with the instance id of another", c, 1, as(a.id, a.epoch, "one"))
	p.try("a heartbeat with an unknown instance id", c, 1, as(a.id, a.epoch, "three"))
	p.try("leaving with the instance id of another", c, 1, as(a.id, -2, "one"))
	p.note("it leaves for a while")
	p.say(c, 1, as(a.id, -2, "two"))
	p.try("its heartbeat after that", c, 1, a.request())
	epoch := b.epoch
	b.beat()
	p.line("the other keeps its epoch %v and has %v", b.epoch == epoch, b.partitions())
	next := p.consumer(c, g, "c", str("two"), t)
	p.line("its successor has the same epoch %v and has %v", next.epoch == a.epoch, next.partitions())
	p.try("a heartbeat of the predecessor", c, 1, a.request())
	p.try("a commit of the predecessor", c, 9, commitReq(g, a.epoch, a.id, t, 2, 1))
	p.try("a commit of the successor", c, 9, commitReq(g, next.epoch, next.id, t, 2, 1))
	p.hideEpochs()
	p.say(c, 1, cgDescribe(g))
	p.note("an administrator removes instances: unknown; with another member id; known")
	p.say(c, 5, leaveReq(g, "", str("three")))
	p.say(c, 5, leaveReq(g, b.id, str("two")))
	p.say(c, 5, leaveReq(g, "", str("two")))
	b.await(3)
	p.try("leaving for good", c, 1, as(b.id, -1, "one"))
	p.listed(c, g)
}
