package kafkaserver

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.DeleteRecords, min: 0, max: 2}, (*Server).handleDeleteRecords)
}

// handleDeleteRecords advances log start offsets. It responds once the new offsets are durable on every replica that may be elected, so
// that deleted records do not reappear after a leader change. A log start offset remains advanced even if that times out.
func (s *Server) handleDeleteRecords(r *request, req *kmsg.DeleteRecordsRequest) kmsg.Response {
	resp := kmsg.NewPtrDeleteRecordsResponse()
	ctx, cancel := context.WithTimeout(r.ctx, adminTimeout(req.TimeoutMillis))
	defer cancel()
	im := s.image()
	for _, t := range groupByTopic(req.Topics,
		func(t *kmsg.DeleteRecordsRequestTopic) (string, []kmsg.DeleteRecordsRequestTopicPartition) {
			return t.Topic, t.Partitions
		},
		func(p *kmsg.DeleteRecordsRequestTopicPartition) int32 { return p.Partition }) {
		answer := kmsg.NewDeleteRecordsResponseTopic()
		answer.Topic = t.name
		for _, p := range t.partitions {
			a := kmsg.NewDeleteRecordsResponseTopicPartition()
			low, err := s.deleteRecords(im, t.name, p.item.Partition, p.item.Offset)
			a.Partition, a.LowWatermark, a.ErrorCode = p.item.Partition, low, errorCode(err)
			answer.Partitions = append(answer.Partitions, a)
		}
		resp.Topics = append(resp.Topics, answer)
	}
	for i := range resp.Topics { // advance all partitions before waiting for any
		t := im.ClientTopic(resp.Topics[i].Topic)
		for j := range resp.Topics[i].Partitions {
			a := &resp.Topics[i].Partitions[j]
			if a.ErrorCode != 0 {
				continue
			}
			err := error(kerr.NotLeaderForPartition)
			if replica := s.deps.Replicas.Get(t.ID, a.Partition); replica != nil {
				err = replica.AwaitStart(ctx, a.LowWatermark)
			}
			if err != nil {
				a.LowWatermark, a.ErrorCode = -1, errorCode(err)
			}
		}
	}
	return resp
}

// deleteRecords advances a log start offset to offset (-1: the high watermark). It returns the new log start offset, or -1 with an error.
func (s *Server) deleteRecords(im *metadata.Image, topic string, n int32, offset int64) (low int64, err error) {
	t, policy := im.ClientTopic(topic), config.TopicList(config.CleanupPolicy, s.layers(im, topic))
	switch {
	case topic == metadata.MetadataTopic:
		return -1, kerr.InvalidTopicException
	case t == nil || t.Partition(n) == nil:
		return -1, kerr.UnknownTopicOrPartition
	case t.Internal:
		return -1, kerr.InvalidTopicException
	case len(policy) > 0 && !slices.Contains(policy, "delete"): // with an empty policy, this is the only way to delete records
		return -1, kerr.PolicyViolation
	}
	replica := s.deps.Replicas.Get(t.ID, n)
	if replica == nil {
		return -1, kerr.NotLeaderForPartition
	}
	if offset < -1 {
		return -1, partition.ErrOutOfRange
	}
	epoch := replica.LeaderEpoch()
	if low, err = replica.AdvanceStart(offset); err != nil {
		return -1, s.refusal(replica, epoch, err)
	}
	return low, nil
}
