package metaclient

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// ReplicationFactors returns how many replicas the topics have once their moves have ended. A
// partition lists both its old and its new replicas while it moves.
//
// It also returns all topics with an error. The counts may then include replicas that are leaving.
func (c *Client) ReplicationFactors(ctx context.Context, topics kadm.TopicDetails) (map[string]chronikapi.ReplicationFactor, error) {
	factors := map[string]chronikapi.ReplicationFactor{}
	var unsure []string // a move ends as soon as all of its replicas are in sync
	for name, t := range topics {
		factors[name] = countReplicas(t, nil)
		if slices.ContainsFunc(t.Partitions.Sorted(), func(p kadm.PartitionDetail) bool { return len(p.ISR) < len(p.Replicas) }) {
			unsure = append(unsure, name)
		}
	}
	reported := map[string]bool{}
	err := c.eachTopic(ctx, unsure, chronikapi.AskForReplicationFactors, func(t *kmsg.MetadataResponseTopic) {
		if f, ok := chronikapi.ReplicationFactorOf(t); ok {
			factors[*t.Topic], reported[*t.Topic] = f, true
		}
	})
	unsure = slices.DeleteFunc(unsure, func(name string) bool { return reported[name] })
	if err != nil || len(unsure) == 0 {
		return factors, Explain("read the moves of partitions", err)
	}
	targets, err := c.moveTargets(ctx) // Kafka, or an earlier release
	for _, name := range unsure {
		factors[name] = countReplicas(topics[name], targets[name])
	}
	return factors, Explain("read the moves of partitions", err)
}

// countReplicas counts the replicas of a topic. targets has the counts of the partitions that move.
func countReplicas(t kadm.TopicDetail, targets map[int32]int) (f chronikapi.ReplicationFactor) {
	for n, p := range t.Partitions {
		if target, moves := targets[n]; moves {
			f.Include(target)
		} else {
			f.Include(len(p.Replicas))
		}
	}
	return f
}

// moveTargets returns the number of target replicas of the partitions that move, by topic.
func (c *Client) moveTargets(ctx context.Context) (map[string]map[int32]int, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*NodeProbeTimeout)
	defer cancel()
	answer, err := c.askAny(ctx, func() kmsg.Request { return kmsg.NewPtrListPartitionReassignmentsRequest() })
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.ListPartitionReassignmentsResponse)
	targets := map[string]map[int32]int{}
	for _, t := range resp.Topics {
		targets[t.Topic] = map[int32]int{}
		for _, p := range t.Partitions {
			targets[t.Topic][p.Partition] = len(p.Replicas) - len(p.RemovingReplicas)
		}
	}
	return targets, kerr.ErrorForCode(resp.ErrorCode)
}

// eachTopic visits the metadata of topics, with the optional fields that prepare asks for.
func (c *Client) eachTopic(ctx context.Context, names []string, prepare func(*kmsg.MetadataRequest), visit func(*kmsg.MetadataResponseTopic)) error {
	for chunk := range slices.Chunk(names, configBatch) {
		within, cancel := context.WithTimeout(ctx, 2*NodeProbeTimeout)
		answer, err := c.askAny(within, func() kmsg.Request {
			req := &kmsg.MetadataRequest{}
			for i := range chunk {
				req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &chunk[i]})
			}
			prepare(req)
			return req
		})
		cancel()
		if err != nil {
			return err
		}
		topics := answer.(*kmsg.MetadataResponse).Topics
		for i := range topics {
			if topics[i].Topic != nil {
				visit(&topics[i])
			}
		}
	}
	return nil
}
