package kafkaserver

import (
	"context"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.Rollback), private: true, patience: 30 * time.Second}, (*operatorAPIs).rollback, (*operatorAPIs).rollbackResponse)
}

// rollback undoes changes to the metadata, or plans it.
func (h *operatorAPIs) rollback(ctx context.Context, req *chronikapi.RollbackRequest) (*controller.RollbackPlan, error) {
	var only []string
	if req.Only != "" {
		only = strings.Split(req.Only, ",")
	}
	r := controller.Rollback{From: req.From, To: req.To, By: req.By, Only: only, RecreateEmpty: req.RecreateEmpty,
		ValidateOnly: req.ValidateOnly, AllowLoss: req.AllowLoss, Digest: req.Digest, At: req.At}
	if x := h.guard.authorAccess(ctx, req.Key()); x != nil {
		r.Authorize = x.refuseStep
	}
	return h.controller.Rollbacks.Rollback(ctx, r)
}

func (h *operatorAPIs) rollbackResponse(req *chronikapi.RollbackRequest, plan *controller.RollbackPlan, err error) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.RollbackResponse)
	resp.ErrorCode, resp.ErrorMessage = errorCode(err), messageOf(err)
	resp.First, resp.Last = chronikapi.None, chronikapi.None
	if plan == nil {
		return resp
	}
	resp.From, resp.To, resp.Digest, resp.At, resp.First, resp.Last = plan.From, plan.To, plan.Digest, plan.At, plan.First, plan.Last
	for i := range plan.Steps {
		resp.Steps = append(resp.Steps, rollbackStep(&plan.Steps[i]))
	}
	for i := range plan.Kept {
		k := &plan.Kept[i]
		step := rollbackStep(&k.UndoStep)
		step.By, step.ClientID, step.Address = k.By.Principal, k.By.ClientID, k.By.Address
		resp.Kept = append(resp.Kept, step)
	}
	return resp
}

func rollbackStep(s *metadata.UndoStep) chronikapi.RollbackStep {
	text := func(v *string) chronikapi.OptionalText {
		switch {
		case v == nil:
			return chronikapi.OptionalText{}
		case metadata.IsSecret(s.Field):
			return chronikapi.OptionalText{Exists: true, Text: metadata.RedactedValue}
		}
		return chronikapi.OptionalText{Exists: true, Text: *v}
	}
	return chronikapi.RollbackStep{Kind: string(s.Kind), Class: string(s.Class), Entity: s.Key, Field: s.Field, Now: text(s.From), Before: text(s.To), Reason: s.Reason}
}
