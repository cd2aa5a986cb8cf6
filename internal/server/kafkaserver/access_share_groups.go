package kafkaserver

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// checkShareGroupHeartbeat requires the permissions to read the group and to describe each topic of a subscription.
func checkShareGroupHeartbeat(x *access, req *kmsg.ShareGroupHeartbeatRequest) verdict {
	err := x.refuse(metadata.OpRead, metadata.ACLGroup, req.GroupID)
	for i := 0; err == nil && i < len(req.SubscribedTopicNames); i++ {
		err = x.refuse(metadata.OpDescribe, metadata.ACLTopic, req.SubscribedTopicNames[i])
	}
	return verdict{err: err}
}

// checkShareGroupDescribe requires the permissions to describe the groups and all topics that are assigned in them.
func checkShareGroupDescribe(x *access, req *kmsg.ShareGroupDescribeRequest) verdict {
	v := each(metadata.OpDescribe, metadata.ACLGroup, items{"GroupIDs", "Groups", "GroupID"})(x, req)
	hides := func(m kmsg.ShareGroupDescribeResponseGroupMember) bool {
		return slices.ContainsFunc(m.Assignment.TopicPartitions, func(t kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition) bool {
			return !x.sees(metadata.OpDescribe, metadata.ACLTopic, t.Topic)
		})
	}
	return verdict{none: v.none, amend: func(r kmsg.Response) {
		resp := r.(*kmsg.ShareGroupDescribeResponse)
		for i, g := range resp.Groups {
			if slices.ContainsFunc(g.Members, hides) {
				refused := kmsg.NewShareGroupDescribeResponseGroup()
				refused.GroupID, refused.ErrorCode = g.GroupID, kerr.TopicAuthorizationFailed.Code
				refused.ErrorMessage = errorText(errors.New("the group uses topics that the client may not describe"))
				resp.Groups[i] = refused
			}
		}
		v.complete(resp)
	}}
}

// checkDescribeShareGroupOffsets requires the permissions to describe the groups and the topics. Topics that the request does not name are
// left out.
func checkDescribeShareGroupOffsets(x *access, req *kmsg.DescribeShareGroupOffsetsRequest) verdict {
	var refusedGroups []kmsg.DescribeShareGroupOffsetsResponseGroup
	req.Groups = slices.DeleteFunc(req.Groups, func(g kmsg.DescribeShareGroupOffsetsRequestGroup) bool {
		err := x.refuse(metadata.OpDescribe, metadata.ACLGroup, g.GroupID)
		if err != nil {
			refusedGroups = append(refusedGroups, kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID, ErrorCode: errorCode(err), ErrorMessage: errorText(err)})
		}
		return err != nil
	})
	refusedTopics := make([][]kmsg.DescribeShareGroupOffsetsResponseGroupTopic, len(req.Groups))
	for i := range req.Groups {
		req.Groups[i].Topics = slices.DeleteFunc(req.Groups[i].Topics, func(t kmsg.DescribeShareGroupOffsetsRequestGroupTopic) bool {
			err := x.refuse(metadata.OpDescribe, metadata.ACLTopic, t.Topic)
			if err != nil {
				refusedTopics[i] = append(refusedTopics[i], refusedShareOffsets(&t, err))
			}
			return err != nil
		})
	}
	return verdict{amend: func(r kmsg.Response) {
		resp := r.(*kmsg.DescribeShareGroupOffsetsResponse)
		for i := range resp.Groups { // in the order of the request
			g := &resp.Groups[i]
			if g.ErrorCode != 0 {
				continue
			}
			all := len(g.Topics)
			g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.DescribeShareGroupOffsetsResponseGroupTopic) bool {
				return !x.sees(metadata.OpDescribe, metadata.ACLTopic, t.Topic)
			})
			if chronikapi.AsksForHiddenShareOffsets(&req.Groups[i]) && len(g.Topics) == all {
				chronikapi.SetNoHiddenShareOffsets(g)
			}
			g.Topics = append(g.Topics, refusedTopics[i]...)
		}
		resp.Groups = append(resp.Groups, refusedGroups...)
	}}
}

func refusedShareOffsets(t *kmsg.DescribeShareGroupOffsetsRequestGroupTopic, err error) kmsg.DescribeShareGroupOffsetsResponseGroupTopic {
	out := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: t.Topic}
	for _, n := range t.Partitions {
		p := noShareOffset(n)
		p.ErrorCode, p.ErrorMessage = errorCode(err), &kerr.TopicAuthorizationFailed.Description
		out.Partitions = append(out.Partitions, p)
	}
	return out
}
