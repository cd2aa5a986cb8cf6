package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.IncrementalAlterConfigs, min: 0, max: 1}, (*adminAPIs).incrementalAlterConfigs,
		(*adminAPIs).incrementalAlterConfigsResponse)
}

// incrementalAlterConfigs changes individual settings of resources.
func (h *adminAPIs) incrementalAlterConfigs(ctx context.Context, req *kmsg.IncrementalAlterConfigsRequest) ([]error, error) {
	if len(req.Resources) == 0 {
		return nil, nil
	}
	changes := make([]controller.ResourceChanges, len(req.Resources))
	for i := range req.Resources {
		res := &req.Resources[i]
		changes[i].Resource = resourceOf(res.ResourceType, res.ResourceName)
		for _, c := range res.Configs {
			changes[i].Changes = append(changes[i].Changes, controller.ConfigChange{Name: c.Name, Op: controller.ConfigOp(c.Op), Value: c.Value})
		}
	}
	return h.controller.IncrementalAlterConfigs(ctx, changes, req.ValidateOnly)
}

func (h *adminAPIs) incrementalAlterConfigsResponse(req *kmsg.IncrementalAlterConfigsRequest, results []error, err error) kmsg.Response {
	resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
	for i := range req.Resources {
		res := kmsg.NewIncrementalAlterConfigsResponseResource()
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
