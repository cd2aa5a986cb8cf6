package kafkaserver

import (
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// checkListGroups lists all groups for clients that may describe the cluster, and otherwise those that the client may describe.
func checkListGroups(x *access, req *kmsg.ListGroupsRequest) verdict {
	if x.sees(metadata.OpDescribe, metadata.ACLCluster, metadata.ClusterResource) {
		return verdict{}
	}
	return visible(metadata.OpDescribe, metadata.ACLGroup, items{to: "Groups", key: "Group"})(x, req)
}

// checkFindCoordinator requires the permission to describe the groups or transactional IDs, and CLUSTER_ACTION for share partitions.
func checkFindCoordinator(x *access, req *kmsg.FindCoordinatorRequest) verdict {
	t := metadata.ACLGroup
	refuse := func(key string) error { return x.refuse(metadata.OpDescribe, t, key) }
	switch req.CoordinatorType {
	case coordinatorGroup:
	case coordinatorTxn:
		t = metadata.ACLTransactionalID
	case coordinatorShare:
		if !findsShareCoordinators(x.im, req.Version) {
			return verdict{}
		}
		refuse = func(string) error {
			return x.refuse(metadata.OpClusterAction, metadata.ACLCluster, metadata.ClusterResource)
		}
	default:
		return verdict{} // no key is valid
	}
	if req.Version < 4 {
		err := refuse(req.CoordinatorKey)
		if err == nil {
			return verdict{}
		}
		return verdict{none: true, amend: func(r kmsg.Response) {
			resp := r.(*kmsg.FindCoordinatorResponse)
			resp.ErrorCode, resp.ErrorMessage, resp.NodeID, resp.Port = errorCode(err), errorText(err), -1, -1
		}}
	}
	var refused []kmsg.FindCoordinatorResponseCoordinator
	req.CoordinatorKeys = slices.DeleteFunc(req.CoordinatorKeys, func(key string) bool {
		err := refuse(key)
		if err != nil {
			refused = append(refused, kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: -1, Port: -1, ErrorCode: errorCode(err), ErrorMessage: errorText(err)})
		}
		return err != nil
	})
	return verdict{amend: func(r kmsg.Response) {
		resp := r.(*kmsg.FindCoordinatorResponse)
		resp.Coordinators = append(resp.Coordinators, refused...)
	}}
}

// checkOffsetFetch requires the permission to describe the groups and the topics. Topics that the request does not name are left out.
func checkOffsetFetch(x *access, req *kmsg.OffsetFetchRequest) verdict {
	if req.Version < 8 {
		return checkFlatOffsets(x, req)
	}
	var refusedGroups []kmsg.OffsetFetchResponseGroup
	refusedTopics := map[string][]kmsg.OffsetFetchResponseGroupTopic{}
	req.Groups = slices.DeleteFunc(req.Groups, func(g kmsg.OffsetFetchRequestGroup) bool {
		err := x.refuse(metadata.OpDescribe, metadata.ACLGroup, g.Group)
		if err != nil {
			refusedGroups = append(refusedGroups, kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: errorCode(err)})
		}
		return err != nil
	})
	asksForHidden := map[string]bool{}
	for i := range req.Groups {
		g := &req.Groups[i]
		if chronikapi.AsksForHiddenOffsets(g) {
			asksForHidden[g.Group] = true
		}
		g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.OffsetFetchRequestGroupTopic) bool {
			name := x.topicName(t.Topic, t.TopicID)
			if name == "" {
				return false
			}
			err := x.refuse(metadata.OpDescribe, metadata.ACLTopic, name)
			if err != nil {
				refusedTopics[g.Group] = append(refusedTopics[g.Group], unknownOffsets(&t, errorCode(err)))
			}
			return err != nil
		})
	}
	return verdict{amend: func(r kmsg.Response) {
		resp := r.(*kmsg.OffsetFetchResponse)
		for i := range resp.Groups {
			g := &resp.Groups[i]
			all := len(g.Topics)
			g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) bool {
				name := x.topicName(t.Topic, t.TopicID)
				return name != "" && !x.sees(metadata.OpDescribe, metadata.ACLTopic, name)
			})
			if asksForHidden[g.Group] && len(g.Topics) == all {
				chronikapi.SetNoHiddenOffsets(g)
			}
			if g.ErrorCode == 0 {
				g.Topics = append(g.Topics, refusedTopics[g.Group]...)
			}
		}
		resp.Groups = append(resp.Groups, refusedGroups...)
	}}
}

// checkFlatOffsets is checkOffsetFetch for the versions with one group.
func checkFlatOffsets(x *access, req *kmsg.OffsetFetchRequest) verdict {
	g := kmsg.OffsetFetchRequestGroup{Group: req.Group}
	if err := x.refuse(metadata.OpDescribe, metadata.ACLGroup, req.Group); err != nil {
		return verdict{none: true, amend: func(r kmsg.Response) {
			*r.(*kmsg.OffsetFetchResponse) = *flatOffsets(req.Version, kmsg.OffsetFetchResponseGroup{ErrorCode: errorCode(err)}, req)
			r.SetVersion(req.Version)
		}}
	}
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.OffsetFetchRequestTopic) bool {
		err := x.refuse(metadata.OpDescribe, metadata.ACLTopic, t.Topic)
		if err != nil {
			g.Topics = append(g.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
		}
		return err != nil
	})
	return verdict{amend: func(r kmsg.Response) {
		resp := r.(*kmsg.OffsetFetchResponse)
		resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.OffsetFetchResponseTopic) bool {
			return !x.sees(metadata.OpDescribe, metadata.ACLTopic, t.Topic)
		})
		if resp.ErrorCode != 0 {
			return
		}
		var refused kmsg.OffsetFetchResponseGroup
		for i := range g.Topics {
			refused.Topics = append(refused.Topics, unknownOffsets(&g.Topics[i], kerr.TopicAuthorizationFailed.Code))
		}
		resp.Topics = append(resp.Topics, flatOffsets(req.Version, refused, req).Topics...)
	}}
}
