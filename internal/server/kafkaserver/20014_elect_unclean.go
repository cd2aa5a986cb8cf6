package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.ElectUnclean), private: true}, (*operatorAPIs).electUnclean, (*operatorAPIs).electUncleanResponse)
}

// electUnclean plans unclean elections, or executes the plans that were shown.
func (h *operatorAPIs) electUnclean(ctx context.Context, req *chronikapi.ElectUncleanRequest) ([]controller.UncleanPlan, error) {
	shown := make([]controller.PlannedElection, len(req.Partitions))
	for i, p := range req.Partitions {
		shown[i] = controller.PlannedElection{TopicPartition: controller.TopicPartition{Topic: p.Topic, Partition: p.Partition}, Digest: p.Digest}
	}
	return h.controller.ElectAsPlanned(ctx, shown, req.ValidateOnly)
}

func (h *operatorAPIs) electUncleanResponse(req *chronikapi.ElectUncleanRequest, plans []controller.UncleanPlan, err error) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.ElectUncleanResponse)
	resp.ErrorCode, resp.ErrorMessage = errorCode(err), messageOf(err)
	for _, p := range plans {
		out := chronikapi.ElectionPlan{ErrorCode: errorCode(p.Err), ErrorMessage: messageOf(p.Err), Leader: p.Leader, Unclean: p.Unclean, Digest: p.Digest}
		for _, r := range p.Replicas {
			out.Replicas = append(out.Replicas, chronikapi.ElectionReplica{NodeID: r.Node, State: string(r.State), InSync: r.InSync, Start: r.Start, End: r.End, Erased: r.Erased})
		}
		resp.Plans = append(resp.Plans, out)
	}
	return resp
}
