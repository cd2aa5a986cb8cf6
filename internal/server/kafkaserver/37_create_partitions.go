package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.CreatePartitions, min: 0, max: 3}, (*Server).createPartitions, (*Server).createPartitionsResponse)
}

// createPartitions adds partitions to topics.
func (s *Server) createPartitions(ctx context.Context, req *kmsg.CreatePartitionsRequest) (mutated[controller.ItemResult], error) {
	if len(req.Topics) == 0 {
		return mutated[controller.ItemResult]{}, nil
	}
	topics := make([]controller.NewPartitions, len(req.Topics))
	for i := range req.Topics {
		t := &req.Topics[i]
		topics[i] = controller.NewPartitions{Topic: t.Topic, Count: t.Count}
		if t.Assignment != nil {
			topics[i].Assignments = make([][]int32, len(t.Assignment))
		}
		for j, a := range t.Assignment {
			topics[i].Assignments[j] = a.Replicas
		}
	}
	before, counts := s.image(), map[string]int{}
	for _, t := range topics {
		counts[t.Topic] = int(t.Count)
	}
	return mutate(ctx, s, req.Version >= 3, func() ([]controller.ItemResult, error) {
		return s.deps.Controller.CreatePartitions(ctx, topics, req.ValidateOnly)
	}, func(r *controller.ItemResult) int {
		if was := before.Topic(r.Name); was != nil && r.Err == nil && !req.ValidateOnly {
			return max(counts[r.Name]-len(was.Partitions), 0)
		}
		return 0
	})
}

func (s *Server) createPartitionsResponse(req *kmsg.CreatePartitionsRequest, created mutated[controller.ItemResult], err error) kmsg.Response {
	resp := kmsg.NewPtrCreatePartitionsResponse()
	resp.ThrottleMillis = mutationThrottle(created.throttleMs, err)
	results := created.results
	if err != nil {
		for i := range req.Topics {
			results = append(results, controller.ItemResult{Name: req.Topics[i].Topic, Err: err})
		}
	}
	for _, res := range results {
		t := kmsg.NewCreatePartitionsResponseTopic()
		t.Topic, t.ErrorCode, t.ErrorMessage = res.Name, errorCode(res.Err), refusalText(res.Err)
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}
