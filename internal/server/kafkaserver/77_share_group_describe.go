package kafkaserver

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func init() {
	register(&api{key: kmsg.ShareGroupDescribe, min: 1, max: 1, since: metadata.ShareGroupVersion}, (*groupAPIs).handleShareGroupDescribe)
}

// handleShareGroupDescribe describes share groups and their members.
func (h *groupAPIs) handleShareGroupDescribe(r *request, req *kmsg.ShareGroupDescribeRequest) kmsg.Response {
	resp := kmsg.NewPtrShareGroupDescribeResponse()
	seen := mentions{}
	for _, id := range req.GroupIDs {
		if seen.exceeded(id) {
			continue
		}
		g := h.describeShareGroup(r, id)
		if req.IncludeAuthorizedOperations && g.ErrorCode == 0 {
			g.AuthorizedOperations = r.access(h.guard).operations(metadata.ACLGroup, id)
		}
		resp.Groups = append(resp.Groups, g)
	}
	return resp
}

func (h *groupAPIs) describeShareGroup(r *request, id string) kmsg.ShareGroupDescribeResponseGroup {
	g := kmsg.NewShareGroupDescribeResponseGroup()
	g.GroupID = id
	if g.ErrorCode, g.ErrorMessage = h.shareGroupsOff(); g.ErrorCode != 0 {
		return g
	}
	d, err := h.groups.DescribeShareGroup(r.ctx, id)
	if err != nil {
		if g.ErrorCode = groupCode(err); !errors.Is(err, group.ErrInvalidGroupID) { // for which Kafka sends no message
			g.ErrorMessage = groupErrorText(err, id)
		}
		return g
	}
	g.GroupState, g.GroupEpoch, g.AssignmentEpoch, g.Assignor = d.State, d.Epoch, d.AssignmentEpoch, share.Assignor
	im := h.image()
	for i := range d.Members {
		g.Members = append(g.Members, describeShareMember(im, &d.Members[i]))
	}
	return g
}

func describeShareMember(im *metadata.Image, m *share.MemberDescription) kmsg.ShareGroupDescribeResponseGroupMember {
	out := kmsg.NewShareGroupDescribeResponseGroupMember()
	out.MemberID, out.MemberEpoch, out.ClientID, out.ClientHost, out.SubscribedTopicNames = m.ID, m.Epoch, m.ClientID, m.ClientHost, m.Topics
	if m.Rack != "" {
		out.RackID = &m.Rack
	}
	for _, id := range sortedTopicIDs(m.Assignment) {
		if t := im.ClientTopicByID(id); t != nil {
			out.Assignment.TopicPartitions = append(out.Assignment.TopicPartitions,
				kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{TopicID: id, Topic: t.Name, Partitions: m.Assignment[id]})
		}
	}
	return out
}
