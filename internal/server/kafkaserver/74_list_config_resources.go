package kafkaserver

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.ListConfigResources, min: 0, max: 1}, (*adminAPIs).handleListConfigResources)
}

// listedTypes are the supported resource types. Client metrics have no settings, so none of them are listed.
var listedTypes = []int8{int8(kmsg.ConfigResourceTypeTopic), int8(kmsg.ConfigResourceTypeBroker), int8(kmsg.ConfigResourceTypeBrokerLogger),
	int8(kmsg.ConfigResourceTypeClientMetrics), int8(kmsg.ConfigResourceTypeGroupConfig)}

// handleListConfigResources lists the topics, the brokers, their loggers and the groups that have settings.
// Version 0 requests only client metrics, of which there are none.
func (h *adminAPIs) handleListConfigResources(r *request, req *kmsg.ListConfigResourcesRequest) kmsg.Response {
	resp := kmsg.NewPtrListConfigResourcesResponse()
	if r.version == 0 {
		return resp
	}
	for _, t := range req.ResourceTypes {
		if !slices.Contains(listedTypes, t) {
			resp.ErrorCode = kerr.UnsupportedVersion.Code
			return resp
		}
	}
	wants := func(t kmsg.ConfigResourceType) bool {
		return len(req.ResourceTypes) == 0 || slices.Contains(req.ResourceTypes, int8(t))
	}
	add := func(name string, t kmsg.ConfigResourceType) {
		c := kmsg.NewListConfigResourcesResponseConfigResource()
		c.Name, c.Type = name, int8(t)
		resp.ConfigResources = append(resp.ConfigResources, c)
	}
	im := h.image()
	if wants(kmsg.ConfigResourceTypeTopic) {
		for t := range im.ClientTopics() {
			add(t.Name, kmsg.ConfigResourceTypeTopic)
		}
	}
	for _, t := range []kmsg.ConfigResourceType{kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger} {
		for b := range im.Brokers() {
			if wants(t) {
				add(strconv.Itoa(int(b.ID)), t)
			}
		}
	}
	if wants(kmsg.ConfigResourceTypeGroupConfig) {
		for name := range im.ConfiguredGroups() {
			add(name, kmsg.ConfigResourceTypeGroupConfig)
		}
	}
	return resp
}
