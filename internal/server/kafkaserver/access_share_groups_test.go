package kafkaserver

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/security/authz"
)

func TestShareGroupsHideTopics(t *testing.T) {
	s := adminServer(t, secured("User:root"))
	s.allow(t, "User:anna", metadata.OpRead, metadata.ACLGroup, "g")
	s.allow(t, "User:anna", metadata.OpDescribe, metadata.ACLTopic, "open")
	check := func(req kmsg.Request) verdict {
		return s.guard.accessFor(req.Key(), authz.Client{Principal: "User:anna"}).verdictOn(req)
	}
	for topic, want := range map[string]*kerr.Error{"open": nil, "secret": kerr.TopicAuthorizationFailed} {
		v := check(&kmsg.ShareGroupHeartbeatRequest{GroupID: "g", SubscribedTopicNames: []string{"open", topic}})
		wantCode(t, "subscription to "+topic, errorCode(v.err), want)

		var m kmsg.ShareGroupDescribeResponseGroupMember
		m.Assignment.TopicPartitions = []kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{{Topic: topic}}
		described := &kmsg.ShareGroupDescribeResponse{Groups: []kmsg.ShareGroupDescribeResponseGroup{{GroupID: "g", Members: []kmsg.ShareGroupDescribeResponseGroupMember{m}}}}
		v = check(&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"other", "g"}})
		v.complete(described)
		wantCode(t, "description with "+topic, described.Groups[0].ErrorCode, want)
		wantCode(t, "description of another group", described.Groups[1].ErrorCode, kerr.GroupAuthorizationFailed)

		all := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "other"}, {GroupID: "g"}}}
		chronikapi.AskForHiddenShareOffsets(&all.Groups[1])
		offsets := &kmsg.DescribeShareGroupOffsetsResponse{Groups: []kmsg.DescribeShareGroupOffsetsResponseGroup{
			{GroupID: "g", Topics: []kmsg.DescribeShareGroupOffsetsResponseGroupTopic{{Topic: topic}}}}}
		v = check(all)
		v.complete(offsets)
		visible, g := want == nil, &offsets.Groups[0]
		if len(g.Topics) == 1 != visible || chronikapi.HasNoHiddenShareOffsets(g) != visible || len(described.Groups[0].Members) == 1 != visible {
			t.Errorf("%s: %+v and %+v", topic, g, described.Groups[0])
		}
	}

	named := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{
		{GroupID: "g", Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "secret", Partitions: []int32{0}}}}}}
	v, offsets := check(named), &kmsg.DescribeShareGroupOffsetsResponse{Groups: []kmsg.DescribeShareGroupOffsetsResponseGroup{{GroupID: "g"}}}
	if v.complete(offsets); named.Groups[0].Topics == nil {
		t.Error("a request for a refused topic has become one for all topics")
	}
	wantCode(t, "offsets of a named topic", offsets.Groups[0].Topics[0].Partitions[0].ErrorCode, kerr.TopicAuthorizationFailed)
}

func TestShareGroupsNeedTheMetadataVersion(t *testing.T) {
	s := newStack(t, Limits{})
	if s.finalized(metadata.ShareGroupVersion) {
		t.Fatal("the version is finalized already")
	}
	c := s.dial(t)
	offsets := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}}
	for name, got := range map[string]int16{
		"heartbeat": c.ask(1, &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: "m", SubscribedTopicNames: []string{"t"}}).(*kmsg.ShareGroupHeartbeatResponse).ErrorCode,
		"describe":  c.ask(1, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"g"}}).(*kmsg.ShareGroupDescribeResponse).Groups[0].ErrorCode,
		"offsets":   c.ask(1, offsets).(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].ErrorCode,
		"alter":     c.ask(0, &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g"}).(*kmsg.AlterShareGroupOffsetsResponse).ErrorCode,
		"delete":    c.ask(0, &kmsg.DeleteShareGroupOffsetsRequest{GroupID: "g"}).(*kmsg.DeleteShareGroupOffsetsResponse).ErrorCode,
	} {
		wantCode(t, name, got, kerr.UnsupportedVersion)
	}
}

func TestShareGroupsAreDescribedOnlySoOften(t *testing.T) {
	req := &kmsg.ShareGroupDescribeRequest{GroupIDs: append(slices.Repeat([]string{"g"}, 1000), "h")}
	groups := newStack(t, Limits{}).dial(t).ask(1, req).(*kmsg.ShareGroupDescribeResponse).Groups
	if len(groups) != maxMentions+1 || groups[maxMentions].GroupID != "h" {
		t.Errorf("%d groups in the response", len(groups))
	}
}
