package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.ElectLeaders, min: 0, max: 2}, (*adminAPIs).electLeaders, (*adminAPIs).electLeadersResponse)
}

// electLeaders elects preferred leaders, or unclean ones for partitions without a leader.
func (h *adminAPIs) electLeaders(ctx context.Context, req *kmsg.ElectLeadersRequest) ([]controller.ElectionResult, error) {
	return h.controller.ElectLeaders(ctx, electionOf(req), electedPartitions(req))
}

func electionOf(req *kmsg.ElectLeadersRequest) controller.Election {
	if req.Version == 0 {
		return controller.ElectPreferred
	}
	return controller.Election(req.ElectionType)
}

// electedPartitions returns the partitions that a request names, or nil for all.
func electedPartitions(req *kmsg.ElectLeadersRequest) []controller.TopicPartition {
	if req.Topics == nil {
		return nil
	}
	partitions := []controller.TopicPartition{}
	for _, t := range req.Topics {
		for _, n := range t.Partitions {
			partitions = append(partitions, controller.TopicPartition{Topic: t.Topic, Partition: n})
		}
	}
	return partitions
}

func (h *adminAPIs) electLeadersResponse(req *kmsg.ElectLeadersRequest, results []controller.ElectionResult, err error) kmsg.Response {
	resp := kmsg.NewPtrElectLeadersResponse()
	if kind := electionOf(req); kind != controller.ElectPreferred && kind != controller.ElectUnclean {
		resp.ErrorCode = kerr.InvalidRequest.Code
	}
	if err != nil {
		resp.ErrorCode = errorCode(err)
		for _, p := range electedPartitions(req) {
			results = append(results, controller.ElectionResult{TopicPartition: p, Err: err})
		}
	}
	for _, t := range req.Topics { // the results are in the order of the request
		resp.Topics = append(resp.Topics, electedTopic(t.Topic, results[:len(t.Partitions)]))
		results = results[len(t.Partitions):]
	}
	for len(results) > 0 { // the request names no topics: group the results by topic
		n := 1
		for n < len(results) && results[n].Topic == results[0].Topic {
			n++
		}
		resp.Topics = append(resp.Topics, electedTopic(results[0].Topic, results[:n]))
		results = results[n:]
	}
	return resp
}

func electedTopic(name string, results []controller.ElectionResult) kmsg.ElectLeadersResponseTopic {
	t := kmsg.NewElectLeadersResponseTopic()
	t.Topic = name
	for _, res := range results {
		p := kmsg.NewElectLeadersResponseTopicPartition()
		p.Partition, p.ErrorCode, p.ErrorMessage = res.Partition, errorCode(res.Err), refusalText(res.Err)
		t.Partitions = append(t.Partitions, p)
	}
	return t
}
