package kafkaserver

import (
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.Key(chronikapi.ListClients), private: true}, (*nodeAPIs).handleListClients)
}

// handleListClients returns the recent load of this node's clients, with the topics that the caller may describe.
func (h *nodeAPIs) handleListClients(r *request, req *chronikapi.ListClientsRequest) kmsg.Response {
	x := r.access(h.guard)
	if req.Topic != "" {
		if err := x.refuse(metadata.OpDescribe, metadata.ACLTopic, req.Topic); err != nil {
			return refusal(req, err)
		}
		if h.image().ClientTopic(req.Topic) == nil {
			return refusal(req, kerr.UnknownTopicOrPartition)
		}
	}
	resp, now := req.ResponseKind().(*chronikapi.ListClientsResponse), time.Now()
	for _, c := range h.connections(nil) {
		c.meter.Flush(now)
	}
	h.clients.List(now, req.Topic, resp)
	for i := range resp.Clients {
		c := &resp.Clients[i]
		c.Topics = slices.DeleteFunc(c.Topics, func(t chronikapi.TopicLoad) bool { return !x.sees(metadata.OpDescribe, metadata.ACLTopic, t.Name) })
	}
	return resp
}
