package kafkaserver

import (
	"errors"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.ConsumerGroupHeartbeat, min: 0, max: 1, since: metadata.ConsumerGroupVersion}, (*groupAPIs).handleConsumerGroupHeartbeat)
}

// handleConsumerGroupHeartbeat lets a member join a consumer group, stay in it or leave it, and tells it its partitions (KIP-848).
func (h *groupAPIs) handleConsumerGroupHeartbeat(r *request, req *kmsg.ConsumerGroupHeartbeatRequest) kmsg.Response {
	resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	res, err := h.groups.ConsumerHeartbeat(r.ctx, &group.ConsumerHeartbeat{Group: req.Group, Access: h.topicsSeenBy(r),
		HeartbeatRequest: consumer.HeartbeatRequest{MemberID: req.MemberID, AssignID: r.version == 0, Epoch: req.MemberEpoch,
			InstanceID: req.InstanceID, Rack: req.RackID, RebalanceTimeoutMs: req.RebalanceTimeoutMillis, Topics: req.SubscribedTopicNames,
			Regex: req.SubscribedTopicRegex, Assignor: req.ServerAssignor, Owned: ownedPartitions(req.Topics),
			Client: consumer.Client(clientOf(r)), Connection: r.connection()}})
	if errors.Is(err, consumer.ErrStaleConnection) {
		r.conn.end(err)
		return nil
	}
	if err != nil {
		if resp.ErrorCode = groupCode(err); resp.ErrorCode != kerr.NotCoordinator.Code { // for which Kafka sends no message
			resp.ErrorMessage = errorText(err)
		}
		return resp
	}
	resp.MemberID, resp.MemberEpoch, resp.HeartbeatIntervalMillis = &res.MemberID, res.Epoch, int32(res.Interval.Milliseconds())
	if res.Assignment != nil {
		resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
		for _, id := range slices.SortedFunc(maps.Keys(res.Assignment), codec.CompareTopics) {
			resp.Assignment.Topics = append(resp.Assignment.Topics,
				kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: id, Partitions: res.Assignment[id]})
		}
	}
	return resp
}

// ownedPartitions returns nil for a null list.
func ownedPartitions(topics []kmsg.ConsumerGroupHeartbeatRequestTopic) map[uuid.UUID][]int32 {
	if topics == nil {
		return nil
	}
	owned := make(map[uuid.UUID][]int32, len(topics))
	for _, t := range topics {
		owned[t.TopicID] = append(owned[t.TopicID], t.Partitions...)
	}
	return owned
}

// topicsSeenBy returns a group.ConsumerHeartbeat.Access for the client of a request.
func (h *groupAPIs) topicsSeenBy(r *request) func() func(topic string) bool {
	key, client := r.key, authz.Client{Principal: r.principal(), Aliases: r.aliases(), Host: r.host}
	return func() func(string) bool {
		x := h.guard.accessFor(key, client)
		return func(topic string) bool { return x.sees(metadata.OpDescribe, metadata.ACLTopic, topic) }
	}
}

// connection returns the number of the request's connection, which is larger for newer ones.
func (r *request) connection() uint64 {
	if r.conn == nil {
		return 0
	}
	return r.conn.number
}

// checkConsumerGroupHeartbeat requires the permission to read the group, and to describe the topics that the member names.
func checkConsumerGroupHeartbeat(x *access, req *kmsg.ConsumerGroupHeartbeatRequest) verdict {
	err := x.refuse(metadata.OpRead, metadata.ACLGroup, req.Group)
	for i := 0; err == nil && i < len(req.SubscribedTopicNames); i++ {
		err = x.refuse(metadata.OpDescribe, metadata.ACLTopic, req.SubscribedTopicNames[i])
	}
	return verdict{err: err}
}
