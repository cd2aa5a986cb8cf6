package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.RestoreTopic), private: true}, (*operatorAPIs).restoreTopic, (*operatorAPIs).restoreTopicResponse)
}

// restoreTopic restores a deleted topic.
func (h *operatorAPIs) restoreTopic(ctx context.Context, req *chronikapi.RestoreTopicRequest) (controller.RestoredTopic, error) {
	return h.controller.RestoreTopic(ctx, controller.Restoration{ID: req.TopicID, Name: req.Name, Replace: req.Replace}, req.ValidateOnly)
}

func (h *operatorAPIs) restoreTopicResponse(req *chronikapi.RestoreTopicRequest, t controller.RestoredTopic, err error) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.RestoreTopicResponse)
	resp.ErrorCode, resp.ErrorMessage, resp.Name = errorCode(err), messageOf(err), t.Name
	if t.Replaced != nil {
		resp.ReplacedID = t.Replaced.ID
	}
	return resp
}
