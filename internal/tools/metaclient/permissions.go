package metaclient

import (
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The methods in this file decide whether a command is worth suggesting to the user. They read the
// authorized operations (KIP-430), because a trial would be logged as a denial. An operation counts
// as allowed unless the cluster reports otherwise.

// operationsOmitted is the value of the authorized operations if the broker does not report them.
const operationsOmitted = math.MinInt32

func lacks(operations int32, op kmsg.ACLOperation) bool {
	return operations != operationsOmitted && operations&(1<<op) == 0
}

// clusterOperations returns the user's operations on the cluster, none if the user may not describe it.
func (c *Client) clusterOperations(ctx context.Context) int32 {
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	answer, err := c.askAny(ctx, func() kmsg.Request {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.IncludeClusterAuthorizedOperations = true
		return req
	})
	if err != nil {
		return operationsOmitted
	}
	return answer.(*kmsg.DescribeClusterResponse).ClusterAuthorizedOperations
}

// topicsDenying returns those of the topics on which the user lacks an operation.
func (c *Client) topicsDenying(ctx context.Context, op kmsg.ACLOperation, topics []string) map[string]bool {
	denied := map[string]bool{}
	ask := func(req *kmsg.MetadataRequest) { req.IncludeTopicAuthorizedOperations = true }
	_ = c.eachTopic(ctx, topics, ask, func(t *kmsg.MetadataResponseTopic) { // an error is no denial
		hidden := t.ErrorCode == kerr.TopicAuthorizationFailed.Code
		if hidden || (t.ErrorCode == 0 && lacks(t.AuthorizedOperations, op)) {
			denied[*t.Topic] = true
		}
	})
	return denied
}

// Unrestorable returns those of the topics that the user could not restore after deleting them.
func (c *Client) Unrestorable(ctx context.Context, topics []string) map[string]bool {
	denied := c.topicsDenying(ctx, kmsg.ACLOperationCreate, topics)
	if len(denied) > 0 && !lacks(c.clusterOperations(ctx), kmsg.ACLOperationCreate) {
		return nil
	}
	return denied
}

// MayRollBack reports whether the user may roll back an own change that has created some topics.
// If it has deleted topics, see Unrestorable.
func (c *Client) MayRollBack(ctx context.Context, created []string) bool {
	return !lacks(c.clusterOperations(ctx), kmsg.ACLOperationAlter) &&
		len(c.topicsDenying(ctx, kmsg.ACLOperationRead, []string{MetadataTopic})) == 0 &&
		len(c.topicsDenying(ctx, kmsg.ACLOperationDelete, created)) == 0
}
