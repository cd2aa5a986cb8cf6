package kafkaserver

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.ConsumerGroupDescribe, min: 0, max: 1, since: metadata.ConsumerGroupVersion}, (*groupAPIs).handleConsumerGroupDescribe)
}

// Values of MemberType (KIP-1099).
const (
	classicMember  = 0
	consumerMember = 1
)

// handleConsumerGroupDescribe describes consumer groups and their members. A group that is named twice is described once.
func (h *groupAPIs) handleConsumerGroupDescribe(r *request, req *kmsg.ConsumerGroupDescribeRequest) kmsg.Response {
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	x := r.access(h.guard)
	for _, id := range distinct(req.Groups) {
		g := kmsg.NewConsumerGroupDescribeResponseGroup()
		d, err := h.groups.DescribeConsumer(r.ctx, id)
		members := describeConsumers(h.image(), d.Members)
		switch {
		case errors.Is(err, group.ErrInvalidGroupID), groupCode(err) == kerr.NotCoordinator.Code: // Kafka sends no message
			g.ErrorCode = groupCode(err)
		case err != nil:
			g.ErrorCode, g.ErrorMessage = groupCode(err), groupErrorText(err, id)
		case !x.seesAssignments(members):
			g.ErrorCode = kerr.TopicAuthorizationFailed.Code
			g.ErrorMessage = kmsg.StringPtr("the group is assigned topics that the client may not describe")
		default:
			g.State, g.Epoch, g.AssignmentEpoch, g.AssignorName, g.Members = string(d.State), d.Epoch, d.AssignmentEpoch, d.Assignor, members
			if req.IncludeAuthorizedOperations {
				g.AuthorizedOperations = x.operations(metadata.ACLGroup, id)
			}
		}
		g.Group = id
		resp.Groups = append(resp.Groups, g)
	}
	return resp
}

func describeConsumers(im *metadata.Image, members []consumer.MemberDescription) (out []kmsg.ConsumerGroupDescribeResponseGroupMember) {
	for i := range members {
		m := &members[i]
		d := kmsg.ConsumerGroupDescribeResponseGroupMember{MemberID: m.ID, InstanceID: instancePtr(m.InstanceID), MemberEpoch: m.Epoch,
			ClientID: m.Client.ID, ClientHost: m.Client.Host, SubscribedTopics: m.Topics, SubscribedTopicRegex: &m.Regex,
			Assignment: namedPartitions(im, m.Held), TargetAssignment: namedPartitions(im, m.Target), MemberType: consumerMember}
		if m.Rack != "" {
			d.RackID = &m.Rack
		}
		if m.Classic {
			d.MemberType = classicMember
		}
		out = append(out, d)
	}
	return out
}

// namedPartitions adds the names of the topics to an assignment, and leaves out those that were deleted.
func namedPartitions(im *metadata.Image, a map[uuid.UUID][]int32) (out kmsg.Assignment) {
	for _, id := range slices.SortedFunc(maps.Keys(a), codec.CompareTopics) {
		if t := im.ClientTopicByID(id); t != nil {
			out.TopicPartitions = append(out.TopicPartitions, kmsg.AssignmentTopicPartition{TopicID: id, Topic: t.Name, Partitions: a[id]})
		}
	}
	return out
}

// seesAssignments reports whether the client may describe all topics that members have or are about to get.
func (x *access) seesAssignments(members []kmsg.ConsumerGroupDescribeResponseGroupMember) bool {
	if x == nil {
		return true
	}
	seen := map[string]bool{}
	for i := range members {
		for _, t := range slices.Concat(members[i].Assignment.TopicPartitions, members[i].TargetAssignment.TopicPartitions) {
			if !seen[t.Topic] && x.refuse(metadata.OpDescribe, metadata.ACLTopic, t.Topic) != nil {
				return false
			}
			seen[t.Topic] = true
		}
	}
	return true
}

// groupErrorText is errorText with Kafka's message for a missing group.
func groupErrorText(err error, id string) *string {
	if err == group.ErrGroupNotFound { // wrapped, it says what kind of group has the id
		return new(fmt.Sprintf("Group %.512s not found.", printable(id)))
	}
	return errorText(err)
}
