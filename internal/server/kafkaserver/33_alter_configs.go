package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.AlterConfigs, min: 0, max: 2}, (*adminAPIs).alterConfigs, (*adminAPIs).alterConfigsResponse)
}

// resourceTypes maps the resource types whose settings can be changed. Others are rejected by the controller.
var resourceTypes = map[kmsg.ConfigResourceType]metadata.ResourceType{
	kmsg.ConfigResourceTypeTopic:       metadata.ResourceTopic,
	kmsg.ConfigResourceTypeBroker:      metadata.ResourceBroker,
	kmsg.ConfigResourceTypeGroupConfig: metadata.ResourceGroup,
}

// resourceOf converts a resource for the controller. An unknown type is converted to one that the controller rejects.
func resourceOf(t kmsg.ConfigResourceType, name string) metadata.Resource {
	known, ok := resourceTypes[t]
	if !ok {
		known = metadata.ResourceType(t.String())
	}
	return metadata.Resource{Type: known, Name: name}
}

// alterConfigs replaces all settings of resources.
func (h *adminAPIs) alterConfigs(ctx context.Context, req *kmsg.AlterConfigsRequest) ([]error, error) {
	if len(req.Resources) == 0 {
		return nil, nil
	}
	changes := make([]controller.ResourceChanges, len(req.Resources))
	for i := range req.Resources {
		res := &req.Resources[i]
		changes[i].Resource = resourceOf(res.ResourceType, res.ResourceName)
		for _, c := range res.Configs {
			changes[i].Changes = append(changes[i].Changes, controller.ConfigChange{Name: c.Name, Op: controller.OpSet, Value: c.Value})
		}
	}
	return h.controller.AlterConfigs(ctx, changes, req.ValidateOnly)
}

func (h *adminAPIs) alterConfigsResponse(req *kmsg.AlterConfigsRequest, results []error, err error) kmsg.Response {
	resp := kmsg.NewPtrAlterConfigsResponse()
	for i := range req.Resources {
		res := kmsg.NewAlterConfigsResponseResource()
		res.ResourceType, res.ResourceName = req.Resources[i].ResourceType, req.Resources[i].ResourceName
		itemErr := err
		if err == nil {
			itemErr = results[i]
		}
		res.ErrorCode, res.ErrorMessage = errorCode(itemErr), refusalText(itemErr)
		resp.Resources = append(resp.Resources, res)
	}
	return resp
}
