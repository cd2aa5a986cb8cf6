package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.ChangeSecurity), private: true}, (*operatorAPIs).changeSecurity, (*operatorAPIs).changeSecurityResponse)
	mapErrors(errorMapping{controller.ErrNoSuperUser, kerr.PolicyViolation}, errorMapping{controller.ErrLastSuperUser, kerr.PolicyViolation})
}

// changeSecurity changes the cluster's authorization mode and super users.
func (h *operatorAPIs) changeSecurity(ctx context.Context, req *chronikapi.ChangeSecurityRequest) (struct{}, error) {
	return struct{}{}, h.controller.ChangeSecurity(ctx, controller.SecurityChange{Mode: controller.SecurityMode(req.Mode), Add: req.Add, Remove: req.Remove})
}

func (h *operatorAPIs) changeSecurityResponse(req *chronikapi.ChangeSecurityRequest, _ struct{}, err error) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.ChangeSecurityResponse)
	resp.ErrorCode, resp.ErrorMessage = errorCode(err), messageOf(err)
	return resp
}
