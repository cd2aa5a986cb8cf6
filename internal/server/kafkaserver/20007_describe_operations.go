package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.DescribeOperations), private: true}, (*operatorAPIs).describeOperations, (*operatorAPIs).describeOperationsResponse)
}

// operations are the operations of the cluster, and the progress of the running ones by their ids.
type operations struct {
	all     []*metadata.Operation
	running map[int64]controller.Progress
	healing []chronikapi.Healing
}

func (h *operatorAPIs) describeOperations(ctx context.Context, _ *chronikapi.DescribeOperationsRequest) (o operations, _ error) {
	o.all, o.running = h.controller.OperationProgress(ctx)
	o.healing = h.controller.Healing.Decisions()
	return o, nil
}

func (h *operatorAPIs) describeOperationsResponse(req *chronikapi.DescribeOperationsRequest, o operations, err error) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.DescribeOperationsResponse)
	resp.ErrorCode, resp.ErrorMessage, resp.NowMs = errorCode(err), messageOf(err), h.clock.Now().UnixMilli()
	resp.Healing = o.healing
	for _, op := range o.all {
		if req.OperationID == 0 || req.OperationID == op.ID {
			p := o.running[op.ID]
			resp.Operations = append(resp.Operations, describeOperation(op, &p))
		}
	}
	for n := range h.image().Nodes() {
		if err == nil && (n.Cordoned || n.Draining || n.Leaving) {
			resp.Nodes = append(resp.Nodes, chronikapi.NodeState{NodeID: n.ID, Cordoned: n.Cordoned, Draining: n.Draining, Leaving: n.Leaving})
		}
	}
	return resp
}

func describeOperation(op *metadata.Operation, p *controller.Progress) chronikapi.Operation {
	out := chronikapi.Operation{ID: op.ID, Kind: string(op.Kind), NodeID: op.Node, Author: op.Author, Reason: op.Reason, State: string(op.State), Detail: op.Detail,
		StartedMs: op.StartedMs, EndedMs: op.EndedMs, PlannedBytes: op.PlannedBytes, LeftBytes: p.LeftBytes, Moving: int32(p.Moving), Waiting: int32(p.Waiting),
		Leaders: int32(p.Leaders), Blocked: p.Blocked, StalledCount: int32(len(p.Stalled)), WaitsFor: p.WaitsFor, Note: p.Note}
	for _, x := range p.Stalled[:min(len(p.Stalled), chronikapi.MaxStalled)] {
		out.Stalled = append(out.Stalled, chronikapi.Stalled{Topic: x.Topic, Partition: x.Partition, NodeID: x.Broker, Reason: x.Reason})
	}
	return out
}
