package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.ListPartitionReassignments, min: 0, max: 0}, (*adminAPIs).handleListPartitionReassignments)
}

// handleListPartitionReassignments lists the partitions that are being reassigned, optionally restricted to the requested ones. It omits
// partitions that do not exist.
func (h *adminAPIs) handleListPartitionReassignments(_ *request, req *kmsg.ListPartitionReassignmentsRequest) kmsg.Response {
	resp := kmsg.NewPtrListPartitionReassignmentsResponse()
	im := h.image()
	if req.Topics == nil {
		for t := range im.ClientTopics() {
			for n := range t.Partitions {
				resp.Topics = appendReassignment(resp.Topics, t, int32(n))
			}
		}
		return resp
	}
	for _, named := range groupByTopic(req.Topics,
		func(t *kmsg.ListPartitionReassignmentsRequestTopic) (string, []int32) { return t.Topic, t.Partitions },
		func(n *int32) int32 { return *n }) {
		if t := im.ClientTopic(named.name); t != nil {
			for _, p := range named.partitions {
				resp.Topics = appendReassignment(resp.Topics, t, p.item)
			}
		}
	}
	return resp
}

type reassignedTopics = []kmsg.ListPartitionReassignmentsResponseTopic

// appendReassignment adds partition n of t if it is being reassigned. Partitions of the same topic must be added consecutively.
func appendReassignment(topics reassignedTopics, t *metadata.Topic, n int32) reassignedTopics {
	state := t.Partition(n)
	if state == nil || len(state.Adding) == 0 && len(state.Removing) == 0 {
		return topics
	}
	if len(topics) == 0 || topics[len(topics)-1].Topic != t.Name {
		answer := kmsg.NewListPartitionReassignmentsResponseTopic()
		answer.Topic = t.Name
		topics = append(topics, answer)
	}
	p := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
	p.Partition, p.Replicas, p.AddingReplicas, p.RemovingReplicas = n, state.Replicas, state.Adding, state.Removing
	last := &topics[len(topics)-1]
	last.Partitions = append(last.Partitions, p)
	return topics
}
