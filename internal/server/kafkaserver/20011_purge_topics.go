package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.PurgeTopics), private: true}, (*operatorAPIs).purgeTopics, (*operatorAPIs).purgeTopicsResponse)
}

// purgeTopics deletes topics permanently.
func (h *operatorAPIs) purgeTopics(ctx context.Context, req *chronikapi.PurgeTopicsRequest) ([]controller.DeletedTopic, error) {
	refs := make([]controller.TopicRef, len(req.Topics))
	for i := range req.Topics {
		refs[i].ID = req.Topics[i].ID
	}
	purged, err := deletion(h.image(), refs, true, func(refs []controller.TopicRef) ([]controller.DeletedTopic, error) {
		ids := make([]uuid.UUID, len(refs))
		for i := range refs {
			ids[i] = refs[i].ID
		}
		return h.controller.PurgeTopics(ctx, ids)
	}).run(ctx, h.image(), h.limiter)
	return purged.results, err
}

func (h *operatorAPIs) purgeTopicsResponse(req *chronikapi.PurgeTopicsRequest, topics []controller.DeletedTopic, err error) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.PurgeTopicsResponse)
	resp.ErrorCode, resp.ErrorMessage = errorCode(err), messageOf(err)
	for _, t := range topics {
		resp.Topics = append(resp.Topics, chronikapi.PurgedTopic{TopicID: t.ID, Name: t.Name, ErrorCode: errorCode(t.Err), ErrorMessage: messageOf(t.Err)})
	}
	return resp
}
