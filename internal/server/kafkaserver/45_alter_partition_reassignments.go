package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.AlterPartitionAssignments, min: 0, max: 1}, (*adminAPIs).reassignPartitions, (*adminAPIs).reassignPartitionsResponse)
}

// reassignPartitions starts, changes and cancels reassignments, and returns an error for each partition in the order of the request. Null
// replicas cancel.
func (h *adminAPIs) reassignPartitions(ctx context.Context, req *kmsg.AlterPartitionAssignmentsRequest) ([]error, error) {
	var all []controller.Reassignment
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			all = append(all, controller.Reassignment{TopicPartition: controller.TopicPartition{Topic: t.Topic, Partition: p.Partition}, Replicas: p.Replicas})
		}
	}
	return h.controller.ReassignPartitions(ctx, all, req.Version >= 1 && !req.AllowReplicationFactorChange)
}

func (h *adminAPIs) reassignPartitionsResponse(req *kmsg.AlterPartitionAssignmentsRequest, errs []error, err error) kmsg.Response {
	resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = errorCode(err), errorText(err)
		return resp
	}
	if len(req.Topics) == 0 {
		resp.ErrorMessage = kmsg.StringPtr("") // as Kafka
	}
	for _, t := range req.Topics {
		topic := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		topic.Topic = t.Topic
		for _, p := range t.Partitions {
			out := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			out.Partition, out.ErrorCode, out.ErrorMessage = p.Partition, errorCode(errs[0]), refusalText(errs[0])
			topic.Partitions = append(topic.Partitions, out)
			errs = errs[1:]
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}
