package kafkaserver

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.DescribeProducers, min: 0, max: 0}, (*Server).handleDescribeProducers)
}

// handleDescribeProducers lists the idempotent producers in the producer state of this node's replicas, also of followers.
func (s *Server) handleDescribeProducers(r *request, req *kmsg.DescribeProducersRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeProducersResponse()
	im := s.image()
	deadline := time.Now().Add(confirmWait) // for all partitions together
	for i := range req.Topics {
		t := kmsg.NewDescribeProducersResponseTopic()
		t.Topic = req.Topics[i].Topic
		for _, n := range req.Topics[i].Partitions {
			p := kmsg.NewDescribeProducersResponseTopicPartition()
			p.Partition = n
			producers, err := s.describeProducers(r.ctx, deadline, im, t.Topic, n)
			p.ActiveProducers, p.ErrorCode, p.ErrorMessage = producers, errorCode(err), errorText(err)
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

func (s *Server) describeProducers(ctx context.Context, deadline time.Time, im *metadata.Image, topic string,
	n int32) (producers []kmsg.DescribeProducersResponseTopicPartitionActiveProducer, err error) {
	if err := metadata.CheckTopicName(topic); err != nil {
		return nil, err
	}
	if topic == metadata.MetadataTopic && n == 0 {
		return nil, nil // the metadata log has no producers
	}
	t := im.ClientTopic(topic)
	if t == nil || t.Partition(n) == nil {
		return nil, kerr.UnknownTopicOrPartition
	}
	var states []partition.ProducerState
	look := func(r *replica.Replica) error {
		if states = nil; !r.ReadOnly() { // a mirror has the source's producers, whose open transactions tools would take for hanging
			states = r.Log().Producers()
		}
		return nil
	}
	if r := s.deps.Replicas.Get(t.ID, n); r != nil && !r.Leads() && r.Log() != nil {
		err = look(r)
	} else {
		err = s.asLeader(ctx, deadline, topic, n, -1, look)
	}
	if err != nil {
		return nil, err
	}
	for _, state := range states {
		p := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
		p.ProducerID, p.ProducerEpoch, p.LastSequence = state.ProducerID, int32(state.ProducerEpoch), state.LastSequence
		p.LastTimestamp, p.CoordinatorEpoch, p.CurrentTxnStartOffset = state.LastTimestampMs, state.CoordinatorEpoch, state.TxnStartOffset
		producers = append(producers, p)
	}
	return producers, nil
}
