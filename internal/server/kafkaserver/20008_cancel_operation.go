package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.CancelOperation), private: true}, (*operatorAPIs).cancelOperation, (*operatorAPIs).cancelOperationResponse)
}

// cancelOperation ends a running operation and undoes its moves.
func (h *operatorAPIs) cancelOperation(ctx context.Context, req *chronikapi.CancelOperationRequest) (struct{}, error) {
	return struct{}{}, h.controller.CancelOperation(ctx, req.OperationID)
}

func (h *operatorAPIs) cancelOperationResponse(req *chronikapi.CancelOperationRequest, _ struct{}, err error) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.CancelOperationResponse)
	resp.ErrorCode, resp.ErrorMessage = errorCode(err), messageOf(err)
	return resp
}
