package kafkaserver

import (
	"context"
	"errors"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.UnregisterBroker, min: 0, max: 0}, (*adminAPIs).unregisterBroker, (*adminAPIs).unregisterBrokerResponse)
}

// unregisterBroker removes a node without replicas from the cluster.
func (h *adminAPIs) unregisterBroker(ctx context.Context, req *kmsg.UnregisterBrokerRequest) (struct{}, error) {
	return struct{}{}, h.controller.UnregisterBroker(ctx, req.BrokerID)
}

func (h *adminAPIs) unregisterBrokerResponse(_ *kmsg.UnregisterBrokerRequest, _ struct{}, err error) kmsg.Response {
	resp := kmsg.NewPtrUnregisterBrokerResponse()
	resp.ErrorCode, resp.ErrorMessage = errorCode(err), refusalText(err)
	if errors.Is(err, controller.ErrUnknownNode) {
		resp.ErrorCode = kerr.BrokerIDNotRegistered.Code
	}
	return resp
}
