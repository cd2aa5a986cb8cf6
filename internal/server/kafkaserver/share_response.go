package kafkaserver

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/twmb/franz-go/pkg/kerr"
)

// This file has what the responses to ShareFetch and ShareAcknowledge have in common.

func compareSharePartitions(a, b share.TopicPartition) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
}

// mergeAcks sorts acknowledgements by partition, and joins those of a partition that a request names more than once.
func mergeAcks(acks []share.Acknowledgement) []share.Acknowledgement {
	slices.SortStableFunc(acks, func(a, b share.Acknowledgement) int {
		return compareSharePartitions(a.TopicPartition, b.TopicPartition)
	})
	merged := acks[:0]
	for _, a := range acks {
		if n := len(merged) - 1; n >= 0 && merged[n].TopicPartition == a.TopicPartition {
			merged[n].Batches = append(merged[n].Batches, a.Batches...)
		} else {
			merged = append(merged, a)
		}
	}
	clear(acks[len(merged):]) // a fetch may wait for long, and would keep their batches
	return merged
}

// shareErrorText returns the message of an error. As in Kafka, one that says no more than its code has none. Nor has a refusal, which
// would reveal the name of a topic.
func shareErrorText(err error) *string {
	_, joined := err.(interface{ Unwrap() []error })
	if errors.Unwrap(err) == nil && !joined || errors.Is(err, kerr.TopicAuthorizationFailed) {
		return nil
	}
	return errorText(err)
}

// shareHints collects the leaders that a response names.
type shareHints struct {
	s               *Server
	nodes           []int32
	asked, caughtUp bool
}

// fresh reports whether this node has the controller's metadata. The controller is asked once per response, also while the node stops.
func (h *shareHints) fresh() bool {
	if !h.asked {
		ctx, cancel := context.WithTimeout(context.Background(), leadershipWait)
		defer cancel()
		h.asked, h.caughtUp = true, h.s.deps.Client.CatchUp(ctx) == nil
	}
	return h.caughtUp
}

// leader returns the CurrentLeader of a partition with an error code, or -1 twice. Clients move to any node that they find there:
// franz-go ignores the epoch, and stays with a dead node until the leader changes again. So only fresh metadata names a leader.
func (h *shareHints) leader(id share.TopicPartition, code int16) (node, epoch int32) {
	if code != kerr.NotLeaderForPartition.Code || !h.fresh() {
		return -1, -1
	}
	node, epoch, known := h.s.currentLeader(id.Topic, id.Partition)
	if !known || node == h.s.deps.NodeID {
		return -1, -1
	}
	if !slices.Contains(h.nodes, node) {
		h.nodes = append(h.nodes, node)
	}
	return node, epoch
}

func (h *shareHints) endpoints(r *request) (all []endpoint) {
	for _, id := range h.nodes {
		if e, ok := h.s.nodeEndpoint(id, r.listener()); ok {
			all = append(all, e)
		}
	}
	return all
}
