package kafkaserver

import (
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func firstHeartbeat(g, member string, topics ...string) *kmsg.ConsumerGroupHeartbeatRequest {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.RebalanceTimeoutMillis = g, member, 30000
	req.SubscribedTopicNames, req.Topics = topics, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	return req
}

func describeConsumerGroup(t *testing.T, s *Server, g string) kmsg.ConsumerGroupDescribeResponseGroup {
	t.Helper()
	return ask[*kmsg.ConsumerGroupDescribeResponse](t, s, 1, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{g}}).Groups[0]
}

func TestConsumerGroupOverTheWire(t *testing.T) {
	s := groupServer(t)
	s.upgrade(t)
	joined := ask[*kmsg.ConsumerGroupHeartbeatResponse](t, s, 0, firstHeartbeat("g", "", "t"))
	wantCode(t, "join", joined.ErrorCode, nil)
	if a := joined.Assignment; *joined.MemberID == "" || a == nil || len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 2 {
		t.Fatalf("joined: %+v", joined)
	}
	if d := describeConsumerGroup(t, s, "g"); d.State != "Stable" || d.Members[0].MemberType != consumerMember || d.Members[0].Assignment.TopicPartitions[0].Topic != "t" {
		t.Fatalf("described: %+v", d)
	}
	for version, want := range map[int16]*kerr.Error{8: kerr.UnsupportedVersion, 9: nil} {
		commit := &kmsg.OffsetCommitRequest{Group: "g", MemberID: *joined.MemberID, Generation: joined.MemberEpoch,
			Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5}}}}}
		wantCode(t, "commit", ask[*kmsg.OffsetCommitResponse](t, s, version, commit).Topics[0].Partitions[0].ErrorCode, want)
	}
	for version, want := range map[int16]*kerr.Error{8: nil, 9: kerr.StaleMemberEpoch} {
		fetch := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g", MemberID: joined.MemberID, MemberEpoch: joined.MemberEpoch + 1}}}
		wantCode(t, "fetch", ask[*kmsg.OffsetFetchResponse](t, s, version, fetch).Groups[0].ErrorCode, want)
	}
	oneMember(t, s, "h")
	wantCode(t, "describe a classic group", describeConsumerGroup(t, s, "h").ErrorCode, kerr.GroupIDNotFound)
	list := ask[*kmsg.ListGroupsResponse](t, s, 5, &kmsg.ListGroupsRequest{TypesFilter: []string{"Consumer"}, StatesFilter: []string{"stable"}}).Groups
	if len(list) != 1 || list[0].Group != "g" || list[0].GroupType != "consumer" || list[0].ProtocolType != "consumer" {
		t.Fatalf("listed: %+v", list)
	}
}

func TestConsumerGroupsHideTopics(t *testing.T) {
	settings := secured("User:root")
	settings["offsets.topic.num.partitions"], settings["offsets.topic.replication.factor"] = "1", "1"
	s := adminServer(t, settings)
	s.startGroups(t)
	for _, topic := range []string{"open", "secret"} {
		s.allow(t, metadata.Anonymous, metadata.OpCreate, metadata.ACLTopic, topic)
		createTopic(t, s, topic, 1)
	}
	s.allow(t, metadata.Anonymous, metadata.OpRead, metadata.ACLGroup, metadata.Wildcard)
	s.allow(t, metadata.Anonymous, metadata.OpDescribe, metadata.ACLTopic, "open")
	wantCode(t, "by name", ask[*kmsg.ConsumerGroupHeartbeatResponse](t, s, 1, firstHeartbeat("g", "a", "open", "secret")).ErrorCode, kerr.TopicAuthorizationFailed)

	all := firstHeartbeat("g", "a")
	all.SubscribedTopicRegex = kmsg.StringPtr(".*")
	var got *kmsg.ConsumerGroupHeartbeatResponse
	poll.True(t, hangGuard, "an assignment", func() bool {
		if got = ask[*kmsg.ConsumerGroupHeartbeatResponse](t, s, 1, all); got.ErrorCode != 0 {
			t.Fatalf("by regular expression: %+v", got)
		}
		return len(got.Assignment.Topics) > 0
	})
	if topics := got.Assignment.Topics; len(topics) != 1 || topics[0].TopicID != s.image().Topic("open").ID {
		t.Fatalf("by regular expression: %+v", topics)
	}
	wantCode(t, "describe", describeConsumerGroup(t, s, "g").ErrorCode, nil)

	other := &request{ctx: t.Context(), key: int16(kmsg.ConsumerGroupHeartbeat), version: 1}
	s.group.handleConsumerGroupHeartbeat(other, firstHeartbeat("h", "b", "secret")) // as if another user had passed the check
	d := describeConsumerGroup(t, s, "h")
	if wantCode(t, "describe with a hidden topic", d.ErrorCode, kerr.TopicAuthorizationFailed); len(d.Members) > 0 {
		t.Fatalf("members: %+v", d.Members)
	}
}
