package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.CancelOperation), private: true}, (*Server).cancelOperation, (*Server).cancelOperationResponse)
}

// cancelOperation ends a running operation and undoes its moves.
func (s *Server) cancelOperation(ctx context.Context, req *chronikapi.CancelOperationRequest) (struct{}, error) {
	return struct{}{}, s.deps.Controller.CancelOperation(ctx, req.OperationID)
}

func (s *Server) cancelOperationResponse(req *chronikapi.CancelOperationRequest, _ struct{}, err error) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.CancelOperationResponse)
	resp.ErrorCode, resp.ErrorMessage = errorCode(err), messageOf(err)
	return resp
}
