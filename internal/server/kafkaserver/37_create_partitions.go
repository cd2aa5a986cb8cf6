package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.CreatePartitions, min: 0, max: 3}, (*adminAPIs).createPartitions, (*adminAPIs).createPartitionsResponse)
}

// createPartitions adds partitions to topics.
func (h *adminAPIs) createPartitions(ctx context.Context, req *kmsg.CreatePartitionsRequest) (mutated[controller.ItemResult], error) {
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
	before, added := h.image(), map[string]int{}
	for _, t := range topics {
		has := 1 // at least, if an earlier request is still creating the topic
		if was := before.ClientTopic(t.Topic); was != nil {
			has = len(was.Partitions)
		}
		added[t.Topic] = max(int(t.Count)-has, 0)
	}
	return quotaMutation[controller.NewPartitions, controller.ItemResult]{items: topics, refusable: req.Version >= 3,
		estimate: func(t *controller.NewPartitions) (any, int) { return t.Topic, added[t.Topic] },
		refuse: func(t *controller.NewPartitions, err error) controller.ItemResult {
			return controller.ItemResult{Name: t.Topic, Err: err}
		},
		do: func(topics []controller.NewPartitions) ([]controller.ItemResult, error) {
			return h.controller.CreatePartitions(ctx, topics, req.ValidateOnly)
		},
		count: func(r *controller.ItemResult) int {
			if r.Err != nil || req.ValidateOnly {
				return 0
			}
			return added[r.Name]
		},
	}.run(ctx, h.image(), h.limiter)
}

func (h *adminAPIs) createPartitionsResponse(req *kmsg.CreatePartitionsRequest, created mutated[controller.ItemResult], err error) kmsg.Response {
	resp := kmsg.NewPtrCreatePartitionsResponse()
	resp.ThrottleMillis = created.throttleMs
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
