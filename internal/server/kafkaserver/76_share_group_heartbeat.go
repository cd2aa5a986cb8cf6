package kafkaserver

import (
	"bytes"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

func init() {
	register(&api{key: kmsg.ShareGroupHeartbeat, min: 1, max: 1, since: metadata.ShareGroupVersion}, (*groupAPIs).handleShareGroupHeartbeat)
}

// handleShareGroupHeartbeat lets a member join, stay in or leave a share group, and returns its assignment when that changes.
func (h *groupAPIs) handleShareGroupHeartbeat(r *request, req *kmsg.ShareGroupHeartbeatRequest) kmsg.Response {
	resp := kmsg.NewPtrShareGroupHeartbeatResponse()
	if resp.ErrorCode, resp.ErrorMessage = h.shareGroupsOff(); resp.ErrorCode != 0 {
		return resp
	}
	if req.MemberID == "" { // Kafka sends no message
		resp.ErrorCode = kerr.InvalidRequest.Code
		return resp
	}
	client := clientOf(r)
	result, err := h.groups.ShareHeartbeat(r.ctx, req.GroupID, &share.HeartbeatRequest{MemberID: req.MemberID, Epoch: req.MemberEpoch,
		Rack: req.RackID, Topics: req.SubscribedTopicNames, ClientID: client.ID, ClientHost: client.Host})
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = groupCode(err), errorText(err)
		return resp
	}
	resp.MemberID, resp.MemberEpoch, resp.HeartbeatIntervalMillis = &req.MemberID, result.Epoch, int32(result.Interval.Milliseconds())
	if result.HasAssignment {
		resp.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for _, id := range sortedTopicIDs(result.Assignment) {
			resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: id, Partitions: result.Assignment[id]})
		}
	}
	return resp
}

func sortedTopicIDs[V any](m map[uuid.UUID]V) []uuid.UUID {
	return slices.SortedFunc(maps.Keys(m), func(a, b uuid.UUID) int { return bytes.Compare(a[:], b[:]) })
}
