package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.CordonNode), private: true}, (*operatorAPIs).cordonNode, (*operatorAPIs).cordonNodeResponse)
}

// cordonNode stops or resumes the placement of new replicas on a node.
func (h *operatorAPIs) cordonNode(ctx context.Context, req *chronikapi.CordonNodeRequest) (struct{}, error) {
	return struct{}{}, h.controller.CordonNode(ctx, req.NodeID, req.Cordoned)
}

func (h *operatorAPIs) cordonNodeResponse(req *chronikapi.CordonNodeRequest, _ struct{}, err error) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.CordonNodeResponse)
	resp.ErrorCode, resp.ErrorMessage = errorCode(err), messageOf(err)
	return resp
}
