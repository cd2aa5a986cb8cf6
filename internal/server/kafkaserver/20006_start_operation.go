package kafkaserver

import (
	"context"
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.StartOperation), private: true, patience: 30 * time.Second}, (*operatorAPIs).startOperation, (*operatorAPIs).startOperationResponse)
}

// startOperation plans an operation, and starts it unless only the plan is requested.
func (h *operatorAPIs) startOperation(ctx context.Context, req *chronikapi.StartOperationRequest) (controller.OperationPlan, error) {
	return h.controller.StartOperation(ctx, controller.NewOperation{Kind: metadata.OperationKind(req.Kind), Node: req.NodeID, Force: req.Force,
		AcceptLoss: req.AcceptLoss, Accepted: req.Accepted, WithoutTrash: req.WithoutTrash,
		Reason: req.Reason, Author: metalog.AuthorOf(ctx).Bounded().Name()}, req.ValidateOnly)
}

func (h *operatorAPIs) startOperationResponse(req *chronikapi.StartOperationRequest, plan controller.OperationPlan, err error) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.StartOperationResponse)
	resp.ErrorCode, resp.ErrorMessage = errorCode(err), messageOf(err)
	resp.NodesNeeded = errors.Is(err, controller.ErrNodesNeeded)
	resp.OperationID, resp.Needless, resp.Leaders = plan.ID, plan.Needless, int32(plan.Leaders)
	resp.Replicas, resp.Bytes = int32(plan.Replicas), plan.Copy
	resp.Lost, resp.EstimateMs = plan.Lost, plan.Estimate.Milliseconds()
	resp.SharedRacks, resp.OnCordoned = int32(plan.SharedRacks), int32(plan.OnCordoned)
	resp.Unmet = plan.Shortfall()
	for _, n := range plan.Nodes {
		resp.Nodes = append(resp.Nodes, chronikapi.NodePlan{NodeID: n.ID, DiskBytes: n.Capacity, PeakBytes: n.Peak,
			ReplicasBefore: int32(n.Before.Replicas), LeadersBefore: int32(n.Before.Leaders), BytesBefore: n.Before.Bytes,
			ReplicasAfter: int32(n.After.Replicas), LeadersAfter: int32(n.After.Leaders), BytesAfter: n.After.Bytes})
	}
	return resp
}
