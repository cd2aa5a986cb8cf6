package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.RestoreTopic), private: true}, (*operatorAPIs).restoreTopic, (*operatorAPIs).restoreTopicResponse)
}

// restoredTopic is a restored topic, with those who gain access to it by a new name.
type restoredTopic struct {
	controller.RestoredTopic
	compared         bool
	readers, writers []string
}

// restoreTopic restores a deleted topic.
func (h *operatorAPIs) restoreTopic(ctx context.Context, req *chronikapi.RestoreTopicRequest) (t restoredTopic, err error) {
	restoration := controller.Restoration{ID: req.TopicID, Name: req.Name, Replace: req.Replace}
	t.RestoredTopic, err = h.controller.RestoreTopic(ctx, restoration, req.ValidateOnly)
	if err != nil || !req.ValidateOnly || req.Name == "" {
		return t, err
	}
	x := h.guard.authorAccess(ctx, req.Key())
	t.compared = x.sees(metadata.OpDescribe, metadata.ACLCluster, metadata.ClusterResource)
	if t.compared && x != nil {
		topic := authz.NamedTopic{Image: x.im, Name: req.Name}
		former := authz.NamedTopic{Image: x.im, Name: x.im.LabelOf(req.TopicID)}
		t.readers = x.authorizer.Gained(metadata.OpRead, topic, former)
		t.writers = x.authorizer.Gained(metadata.OpWrite, topic, former)
	}
	return t, nil
}

func (h *operatorAPIs) restoreTopicResponse(req *chronikapi.RestoreTopicRequest, t restoredTopic, err error) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.RestoreTopicResponse)
	resp.ErrorCode, resp.ErrorMessage, resp.Name = errorCode(err), messageOf(err), t.Name
	resp.Compared = t.compared
	resp.NewReaders, resp.NewWriters = t.readers, t.writers
	if t.Replaced != nil {
		resp.ReplacedID = t.Replaced.ID
	}
	return resp
}
