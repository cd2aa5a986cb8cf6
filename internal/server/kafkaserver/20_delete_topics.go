package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.DeleteTopics, min: 1, max: 6}, (*adminAPIs).deleteTopics, (*adminAPIs).deleteTopicsResponse)
}

// deleteTopics deletes topics by name or, from version 6 on, by ID.
func (h *adminAPIs) deleteTopics(ctx context.Context, req *kmsg.DeleteTopicsRequest) (mutated[controller.DeletedTopic], error) {
	refs := topicRefs(req)
	if len(refs) == 0 {
		return mutated[controller.DeletedTopic]{}, nil
	}
	return deletion(h.image(), refs, req.Version >= 5, func(refs []controller.TopicRef) ([]controller.DeletedTopic, error) {
		return h.controller.DeleteTopics(ctx, refs)
	}).run(ctx, h.image(), h.limiter)
}

func topicRefs(req *kmsg.DeleteTopicsRequest) []controller.TopicRef {
	refs := make([]controller.TopicRef, 0, len(req.TopicNames)+len(req.Topics))
	if req.Version < 6 {
		for _, name := range req.TopicNames {
			refs = append(refs, controller.TopicRef{Name: name})
		}
		return refs
	}
	for _, t := range req.Topics {
		ref := controller.TopicRef{ID: uuid.UUID(t.TopicID)}
		if t.Topic != nil {
			ref.Name = *t.Topic
		}
		refs = append(refs, ref)
	}
	return refs
}

func (h *adminAPIs) deleteTopicsResponse(req *kmsg.DeleteTopicsRequest, deleted mutated[controller.DeletedTopic], err error) kmsg.Response {
	resp := kmsg.NewPtrDeleteTopicsResponse()
	resp.ThrottleMillis = deleted.throttleMs
	results := deleted.results
	if err != nil {
		for _, ref := range topicRefs(req) {
			results = append(results, controller.DeletedTopic{Name: ref.Name, ID: ref.ID, Err: err})
		}
	}
	for _, res := range results {
		t := kmsg.NewDeleteTopicsResponseTopic()
		if res.Name != "" || req.Version < 6 { // in later versions a missing name is null
			t.Topic = &res.Name
		}
		t.TopicID, t.ErrorCode, t.ErrorMessage = res.ID, errorCode(res.Err), refusalText(res.Err)
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}
