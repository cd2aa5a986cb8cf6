package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/outline"
)

// outlineFor returns what Metadata and DescribeConfigs withhold from the client of a request.
func (h *nodeAPIs) outlineFor(r *request, im *metadata.Image, damaged []chronikapi.DamagedReplica) chronikapi.Outline {
	x := r.access(h.guard)
	return outline.Of(im, outline.View{
		Topic:    func(name string) bool { return x.sees(metadata.OpDescribe, metadata.ACLTopic, name) },
		Settings: func(name string) bool { return x.sees(metadata.OpDescribeConfigs, metadata.ACLTopic, name) },
		Broker:   func(b *metadata.Broker) bool { _, ok := h.brokerEndpoint(b, r.listener()); return ok },
	}, damaged)
}
