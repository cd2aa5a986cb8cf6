package kafkaserver

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.DeleteRecords, min: 0, max: 2}, (*Server).handleDeleteRecords)
}

// handleDeleteRecords advances log start offsets. It responds once the new offsets are durable on every replica that may be elected, or
// committed in the metadata for tiered partitions (S8), so that deleted records do not reappear after a leader change. A log start offset
// remains advanced even if that times out.
func (s *Server) handleDeleteRecords(r *request, req *kmsg.DeleteRecordsRequest) kmsg.Response {
	resp := kmsg.NewPtrDeleteRecordsResponse()
	ctx, cancel := context.WithTimeout(r.ctx, adminTimeout(req.TimeoutMillis))
	defer cancel()
	im := s.image()
	var deletions []replica.Deletion // in the order of the response
	for _, t := range groupByTopic(req.Topics,
		func(t *kmsg.DeleteRecordsRequestTopic) (string, []kmsg.DeleteRecordsRequestTopicPartition) {
			return t.Topic, t.Partitions
		},
		func(p *kmsg.DeleteRecordsRequestTopicPartition) int32 { return p.Partition }) {
		answer := kmsg.NewDeleteRecordsResponseTopic()
		answer.Topic = t.name
		for _, p := range t.partitions {
			a := kmsg.NewDeleteRecordsResponseTopicPartition()
			a.Partition = p.item.Partition
			answer.Partitions = append(answer.Partitions, a)
			rep, err := s.deletableReplica(im, t.name, p.item.Partition, p.item.Offset)
			deletions = append(deletions, replica.Deletion{Replica: rep, Offset: p.item.Offset, Err: err})
		}
		resp.Topics = append(resp.Topics, answer)
	}
	s.deps.Replicas.DeleteRecords(ctx, deletions)
	for i := range resp.Topics {
		change := auditedChange{action: "delete-records", kind: "topic", name: resp.Topics[i].Topic, regular: true}
		for j := range resp.Topics[i].Partitions {
			a, d := &resp.Topics[i].Partitions[j], &deletions[0]
			deletions = deletions[1:]
			if d.Replica != nil && d.Err != nil {
				d.Err = s.refusal(d.Replica, d.LeaderEpoch, d.Err)
			}
			if a.LowWatermark, a.ErrorCode = d.LogStart, errorCode(d.Err); d.Err != nil {
				a.LowWatermark = -1
			}
			if d.Replica != nil {
				change.add(a.ErrorCode, "", a.Partition, max(a.LowWatermark, d.Offset))
			}
		}
		s.guard.logChange(r, &change)
	}
	return resp
}

// deletableReplica returns the replica whose log start a request may move to offset (-1: the high watermark).
func (s *Server) deletableReplica(im *metadata.Image, topic string, n int32, offset int64) (*replica.Replica, error) {
	t, policy := im.ClientTopic(topic), config.TopicList(config.CleanupPolicy, s.layers(im, topic))
	switch {
	case topic == metadata.MetadataTopic:
		return nil, kerr.InvalidTopicException
	case t == nil || t.Partition(n) == nil:
		return nil, kerr.UnknownTopicOrPartition
	case t.Internal:
		return nil, kerr.InvalidTopicException
	case len(policy) > 0 && !slices.Contains(policy, "delete"): // with an empty policy, this is the only way to delete records
		return nil, kerr.PolicyViolation
	}
	rep := s.deps.Replicas.Get(t.ID, n)
	if rep == nil {
		return nil, kerr.NotLeaderForPartition
	}
	if offset < -1 {
		return nil, partition.ErrOutOfRange
	}
	return rep, nil
}
