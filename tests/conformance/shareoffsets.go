package main

import (
	"encoding/base64"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// describeShareOffsets asks for partitions of one topic; no partitions means all topics of the group.
func describeShareOffsets(g, topic string, partitions ...int32) *kmsg.DescribeShareGroupOffsetsRequest {
	group := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: g}
	if len(partitions) > 0 {
		group.Topics = []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: topic, Partitions: partitions}}
	}
	return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{group}}
}

func alterShareOffsets(g, topic string, partition int32, offset int64) *kmsg.AlterShareGroupOffsetsRequest {
	return &kmsg.AlterShareGroupOffsetsRequest{GroupID: g, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: offset}}}}}
}

func deleteShareOffsets(g, topic string) *kmsg.DeleteShareGroupOffsetsRequest {
	return &kmsg.DeleteShareGroupOffsetsRequest{GroupID: g, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}}}
}

var shareOffsetNeeds = append([]need{{kmsg.DescribeShareGroupOffsets, 1}, {kmsg.AlterShareGroupOffsets, 0}, {kmsg.DeleteShareGroupOffsets, 0},
	{kmsg.ShareGroupDescribe, 1}}, shareNeeds...)

// awaitShareStart waits until a share group has a start offset in partition 0. Kafka may answer a change before it has stored it.
func (p *probe) awaitShareStart(c int32, g, topic string, offset int64) {
	p.until(func() bool {
		r := p.must(c, 1, describeShareOffsets(g, topic, 0)).(*kmsg.DescribeShareGroupOffsetsResponse)
		return len(r.Groups[0].Topics) == 1 && r.Groups[0].Topics[0].Partitions[0].StartOffset == offset
	})
}

func init() {
	add("share/offsets-lag-and-reset", shareOffsetNeeds, func(p *probe) {
		g, c, t := p.queue()
		p.produce(t, 0, records(5))
		s := p.sharer(c, g, "s", t)
		s.fetch("fetch")
		s.ack("accept the first two", 0, 1, ackAccept)
		s.ack("reject the fourth", 3, 3, ackReject)
		p.note("all topics, in both versions")
		p.say(c, 0, describeShareOffsets(g, ""))
		p.say(c, 1, describeShareOffsets(g, ""))
		s.leave()
		p.try("reset to 1", c, 0, alterShareOffsets(g, t, 0, 1))
		p.awaitShareStart(c, g, t, 1)
		p.say(c, 1, describeShareOffsets(g, ""))
		s = p.sharer(c, g, "next", t)
		s.fetch("after the reset")
		s.leave()
		p.try("delete the offsets", c, 0, deleteShareOffsets(g, t))
		p.say(c, 1, describeShareOffsets(g, ""))
		p.sharer(c, g, "last", t).fetch("after the deletion")
	})
	add("share/offsets-errors", shareOffsetNeeds, func(p *probe) {
		g, c, t := p.queue()
		u, never := p.topic("u", 1), p.name("never")
		p.noErrors("alter", p.settle(c, 0, alterShareOffsets(g, t, 0, 0), kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable))
		p.awaitShareStart(c, g, t, 0)
		p.listed(c, g)
		p.note("unknown topic")
		p.say(c, 1, describeShareOffsets(g, never, 0))
		p.say(c, 0, alterShareOffsets(g, never, 0, 0))
		p.say(c, 0, deleteShareOffsets(g, never))
		p.note("unknown partition")
		p.say(c, 1, describeShareOffsets(g, t, 7))
		p.say(c, 0, alterShareOffsets(g, t, 7, 0))
		p.note("a topic that the group has not read")
		p.say(c, 1, describeShareOffsets(g, u, 0))
		p.say(c, 0, deleteShareOffsets(g, u))
		p.note("no topics")
		p.say(c, 0, &kmsg.AlterShareGroupOffsetsRequest{GroupID: g})
		p.say(c, 0, &kmsg.DeleteShareGroupOffsetsRequest{GroupID: g})
		classic, c2, _, _ := p.stableGroup("h")
		for _, other := range []struct {
			what, group string
			at          int32
		}{{"a classic group", classic, c2}, {"an empty group id", "", p.coordinator(0, "")}} {
			p.try(other.what+": describe", other.at, 1, describeShareOffsets(other.group, ""))
			p.try(other.what+": alter", other.at, 0, alterShareOffsets(other.group, t, 0, 0))
			p.try(other.what+": delete", other.at, 0, deleteShareOffsets(other.group, t))
		}
	})
	add("share/administration", shareOffsetNeeds, func(p *probe) {
		g, c, t := p.queue()
		p.produce(t, 0, records(1))
		s := p.sharer(c, g, "s", t)
		s.fetch("fetch")
		s.ack("accept", 0, 0, ackAccept)
		p.listed(c, g)
		p.listed(c, g, "share")
		p.listed(c, g, "consumer")
		p.try("delete the group", c, 2, &kmsg.DeleteGroupsRequest{Groups: []string{g}})
		p.try("commit", c, 9, commitReq(g, s.epoch, s.id, t, 0, 1))
		p.try("fetch offsets", c, 8, p.offsetsReq(8, g, t, 0))
		p.try("delete offsets", c, 0, offsetDelete(g, t, 0))
		p.try("classic leave", c, 5, leaveReq(g, s.id, nil))
		p.try("classic describe", c, 6, describeGroup(g))
		p.try("describe as a consumer group", c, 1, cgDescribe(g))
		s.leave()
		p.listed(c, g)
		p.try("a consumer joins the empty group", c, 1, cgBeat(g, p.memberID("a"), 0, t))
		p.try("delete the group", c, 2, &kmsg.DeleteGroupsRequest{Groups: []string{g}})
		p.listed(c, g)
		p.say(c, 1, describeShareOffsets(g, t, 0))
		h := p.simpleGroup("h", c, t)
		p.try("a share consumer joins a group with offsets", c, 1, shareBeat(h, s.id, 0, t))
	})
	add("share/find-coordinator", append(on(kmsg.FindCoordinator, 6), shareNeeds...), func(p *probe) {
		g, c, t := p.queue()
		s := p.sharer(c, g, "s", t)
		key := g + ":" + base64.RawURLEncoding.EncodeToString(s.topic[:]) + ":0"
		for _, v := range []int16{5, 6} {
			p.try("version "+two(v), p.any(), v, &kmsg.FindCoordinatorRequest{CoordinatorType: 2, CoordinatorKeys: []string{key}})
		}
	})
	add("lists/share-groups", shareOffsetNeeds, func(p *probe) {
		g, c, t := p.queue()
		never := p.groupAt("never", c)
		p.sharer(c, g, "s", t)
		p.hide("other cases show them", "Members", "GroupEpoch", "AssignmentEpoch")
		d := kmsg.NewPtrShareGroupDescribeRequest()
		tryList(p, c, 1, d, "groups", &d.GroupIDs, same(g), same(never))
		o := describeShareOffsets(g, t, 0)
		tryList(p, c, 1, o, "groups", &o.Groups, same(o.Groups[0]), same(describeShareOffsets(never, t, 0).Groups[0]))
	})
}
