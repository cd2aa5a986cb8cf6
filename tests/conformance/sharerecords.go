package main

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Types of acknowledgement.
const (
	ackAccept  = 1
	ackRelease = 2
	ackReject  = 3
	ackRenew   = 4
)

// sharer is a member of a share group, with a share session for partition 0 of a topic.
type sharer struct {
	p                   *probe
	coordinator, leader int32
	group, id           string
	topic               [16]byte
	epoch, session      int32
}

// sharer joins a share group and waits for an assignment.
func (p *probe) sharer(c int32, g, label, topic string) *sharer {
	s := &sharer{p: p, coordinator: c, leader: p.leader(topic, 0), group: g, id: p.memberID(label), topic: p.idOf(topic)}
	r := s.beat(topic)
	assigned := func() bool {
		if r.Assignment != nil && len(r.Assignment.TopicPartitions) > 0 {
			return true
		}
		r = s.beat()
		return false
	}
	if !p.until(assigned) {
		p.fail("no assignment")
	}
	return s
}

func (s *sharer) beat(topics ...string) *kmsg.ShareGroupHeartbeatResponse {
	r := s.p.must(s.coordinator, 1, shareBeat(s.group, s.id, s.epoch, topics...)).(*kmsg.ShareGroupHeartbeatResponse)
	s.p.noErrors("share heartbeat", r)
	s.epoch = r.MemberEpoch
	return r
}

// leave closes the session and leaves the group.
func (s *sharer) leave() {
	s.send(shareFetch(s.group, s.id, -1, s.topic))
	s.p.noErrors("leave", s.p.must(s.coordinator, 1, shareBeat(s.group, s.id, -1)))
}

func (s *sharer) send(req kmsg.Request) kmsg.Response { return s.p.must(s.leader, 2, req) }

// fetchReq returns the next fetch of the session.
func (s *sharer) fetchReq(waitMs int32) *kmsg.ShareFetchRequest {
	s.session++
	req := shareFetch(s.group, s.id, s.session-1, s.topic, 0)
	req.MaxWaitMillis = waitMs
	return req
}

func (s *sharer) ackReq(first, last int64, kinds ...int8) *kmsg.ShareAcknowledgeRequest {
	s.session++
	req := shareAck(s.group, s.id, s.session-1, s.topic, first, last, 0)
	req.Topics[0].Partitions[0].AcknowledgementBatches[0].AcknowledgeTypes = kinds
	return req
}

func (s *sharer) ack(what string, first, last int64, kinds ...int8) {
	s.p.try(what, s.leader, 2, s.ackReq(first, last, kinds...))
}

// acquired returns each acquired offset with its delivery count. How they are divided into ranges is up to the broker.
func acquired(resp kmsg.Response) []string {
	var all []string
	for _, t := range resp.(*kmsg.ShareFetchResponse).Topics {
		for _, part := range t.Partitions {
			for _, a := range part.AcquiredRecords {
				for o := a.FirstOffset; o <= a.LastOffset; o++ {
					all = append(all, fmt.Sprintf("%d#%d", o, a.DeliveryCount))
				}
			}
		}
	}
	return all
}

// fetch writes the first records that the member acquires. change adapts the requests.
func (s *sharer) fetch(what string, change ...func(*kmsg.ShareFetchRequest)) {
	var got []string
	s.p.until(func() bool {
		req := s.fetchReq(500)
		for _, f := range change {
			f(req)
		}
		resp := s.send(req)
		s.p.noErrors("share fetch", resp)
		got = acquired(resp)
		return len(got) > 0
	})
	s.p.line("%s: acquired %v", what, got)
}

// fetchNothing writes what the member acquires in two short fetches.
func (s *sharer) fetchNothing(what string) {
	s.p.line("%s: acquired %v", what, append(acquired(s.send(s.fetchReq(200))), acquired(s.send(s.fetchReq(50)))...))
}

// queue is a share group with settings that reads a topic of one partition from its start.
func (p *probe) queue(configs ...string) (g string, c int32, topic string) {
	g, c = p.configuredGroup("g", append(configs, "share.auto.offset.reset", "earliest")...)
	return g, c, p.topic("t", 1)
}

func init() {
	add("share/renew", shareNeeds, shareRenew)
	add("share/sessions", shareNeeds, shareSessions)
	add("share/renew-disabled", shareNeeds, func(p *probe) {
		g, c, t := p.queue("share.renew.acknowledge.enable", "false")
		p.produce(t, 0, records(1))
		s := p.sharer(c, g, "s", t)
		s.fetch("fetch")
		req := s.ackReq(0, 0, ackRenew)
		req.IsRenewAck = true
		p.say(s.leader, 2, req)
		s.ack("accept", 0, 0, ackAccept)
	})
	add("share/delivery-limit", shareNeeds, func(p *probe) {
		g, c, t := p.queue("share.delivery.count.limit", "2")
		p.produce(t, 0, records(1))
		s := p.sharer(c, g, "s", t)
		for range 2 {
			s.fetch("fetch")
			s.ack("release", 0, 0, ackRelease)
		}
		p.produce(t, 0, records(1))
		s.fetch("after the limit")
	})
	add("share/two-members", shareNeeds, func(p *probe) {
		g, c, t := p.queue()
		p.produce(t, 0, records(4))
		a, b := p.sharer(c, g, "a", t), p.sharer(c, g, "b", t)
		a.fetch("the first")
		b.fetchNothing("the second")
		b.ack("the second accepts a record of the first", 0, 0, ackAccept)
		a.ack("too few types", 0, 3, ackAccept, ackAccept)
		a.ack("no type", 0, 3)
		a.ack("a type for each record", 0, 2, ackAccept, ackRelease, ackReject)
		b.fetch("the second")
		a.ack("a range of which one record is the member's", 1, 3, ackAccept)
		a.leave()
		b.fetch("after the first has closed its session")
	})
	add("share/max-records", shareNeeds, func(p *probe) {
		g, c, t := p.queue()
		p.produce(t, 0, records(3), records(3), records(3))
		s := p.sharer(c, g, "s", t)
		s.fetch("two records, in whole batches", func(r *kmsg.ShareFetchRequest) { r.MaxRecords, r.BatchSize = 2, 2 })
		strict := func(r *kmsg.ShareFetchRequest) { r.MaxRecords, r.BatchSize, r.ShareAcquireMode = 2, 2, 1 }
		s.fetch("exactly two records", strict)
		s.ack("accept them", 0, 4, ackAccept)
		s.fetch("one record", strict, func(r *kmsg.ShareFetchRequest) { r.MaxRecords = 1 })
		s.fetch("at most one byte", func(r *kmsg.ShareFetchRequest) { r.MaxBytes = 1 })
	})
	add("share/max-record-locks", shareNeeds, func(p *probe) {
		g, c, t := p.queue("share.partition.max.record.locks", "100")
		p.produce(t, 0, records(100))
		s := p.sharer(c, g, "s", t)
		p.until(func() bool { return len(acquired(s.send(s.fetchReq(500)))) == 100 })
		p.produce(t, 0, records(1))
		s.fetchNothing("with 100 records in flight")
		s.ack("accept them", 0, 99, ackAccept)
		s.fetch("then")
	})
	add("share/start", shareNeeds, func(p *probe) {
		g, c := p.configuredGroup("g")
		h, c2 := p.configuredGroup("h", "share.auto.offset.reset", "by_duration:PT30M")
		t := p.topic("t", 1)
		p.produce(t, 0, records(2), p.at(records(1), time.Hour.Milliseconds()))
		p.sharer(c2, h, "s", t).fetch("by duration")
		s := p.sharer(c, g, "s", t)
		s.fetchNothing("latest")
		p.produce(t, 0, records(1))
		s.fetch("latest, after another record")
	})
	for _, level := range []string{"read_committed", "read_uncommitted"} {
		add("share/isolation/"+level, needs(shareNeeds...), func(p *probe) {
			g, c, t := p.queue("share.isolation.level", level)
			x, xc := p.txnID("x")
			pid, epoch := p.openTxn(xc, x, t)
			s := p.sharer(c, g, "s", t)
			if level == "read_committed" {
				s.fetchNothing("an open transaction")
			} else {
				s.fetch("an open transaction")
			}
			p.noErrors("abort", p.must(xc, 3, endReq(x, pid, epoch, false)))
			p.awaitStable(t, 3)
			p.produce(t, 0, records(1))
			s.fetch("after its abort and another record")
		})
	}
}

func shareRenew(p *probe) {
	g, c, t := p.queue()
	p.produce(t, 0, records(3))
	s := p.sharer(c, g, "s", t)
	s.fetch("fetch")
	renew := func(what string, first, last int64, kinds ...int8) {
		req := s.ackReq(first, last, kinds...)
		req.IsRenewAck = true
		p.try(what, s.leader, 2, req)
	}
	renew("renew", 0, 2, ackRenew)
	renew("renew one and accept one", 0, 1, ackRenew, ackAccept)
	renew("renew the accepted one", 1, 1, ackRenew)
	s.ack("renew without the flag", 0, 0, ackRenew)
	p.try("renew in version 1", s.leader, 1, s.ackReq(0, 0, ackRenew))
	p.produce(t, 0, records(1))
	p.note("in a fetch, which then acquires nothing")
	req := s.fetchReq(0)
	req.IsRenewAck, req.MinBytes, req.MaxBytes, req.MaxRecords, req.BatchSize = true, 0, 0, 0, 0
	req.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{ackRenew}}}
	p.say(s.leader, 2, req)
	p.note("in a fetch that asks for records")
	req.ShareSessionEpoch, req.MaxRecords = s.session, 10
	p.say(s.leader, 2, req)
}

func shareSessions(p *probe) {
	g, c, t := p.queue()
	p.produce(t, 0, records(1))
	s := p.sharer(c, g, "s", t)
	fetch := func(group, member string, epoch int32, id [16]byte, partitions ...int32) *kmsg.ShareFetchRequest {
		req := shareFetch(group, member, epoch, id, partitions...)
		req.MaxWaitMillis = 50
		return req
	}
	try := func(what string, req kmsg.Request) { p.try(what, s.leader, 2, req) }
	try("fetch without a session", fetch(g, s.id, 1, s.topic, 0))
	try("close without a session", fetch(g, s.id, -1, s.topic))
	try("acknowledge without a session", shareAck(g, s.id, 1, s.topic, 0, 0, ackAccept))
	try("acknowledge with epoch 0", shareAck(g, s.id, 0, s.topic, 0, 0, ackAccept))
	req := fetch(g, s.id, 0, s.topic, 0)
	req.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{ackAccept}}}
	try("open with an acknowledgement", req)
	try("empty member id", fetch(g, "", 0, s.topic, 0))
	req = fetch(g, s.id, 0, s.topic, 0)
	req.GroupID = nil
	try("null group", req)
	s.fetch("open")
	try("fetch with an epoch ahead", fetch(g, s.id, s.session+1, s.topic))
	try("acknowledge with an epoch ahead", shareAck(g, s.id, s.session+1, s.topic, 0, 0, ackAccept))
	p.note("close with an acknowledgement")
	p.say(s.leader, 2, shareAck(g, s.id, -1, s.topic, 0, 0, ackAccept))
	try("fetch after that", s.fetchReq(50))
	p.note("unknown topic; unknown partition; a group that does not exist")
	p.say(s.leader, 2, fetch(g, p.memberID("a"), 0, noTopicID, 0))
	p.say(s.leader, 2, fetch(g, p.memberID("b"), 0, s.topic, 7))
	p.say(s.leader, 2, fetch(p.name("never"), p.memberID("c"), 0, s.topic, 0))
}
