package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.RemoveRaftVoter, min: 0, max: 0}, (*adminAPIs).removeRaftVoter, (*adminAPIs).removeRaftVoterResponse)
}

// removeRaftVoter demotes a voter to an observer, if another observer can take its place. The node stays in the cluster, as in Kafka.
func (h *adminAPIs) removeRaftVoter(ctx context.Context, req *kmsg.RemoveRaftVoterRequest) (struct{}, error) {
	if err := h.sameCluster(req.ClusterID); err != nil {
		return struct{}{}, err
	}
	v := metadata.Voter{NodeID: req.VoterID, DiskID: req.VoterDirectoryID}
	if v.DiskID.IsZero() {
		return struct{}{}, &controller.Refusal{Reason: kerr.InvalidRequest, Message: "The request does not name the directory id of the voter."}
	}
	return struct{}{}, h.controller.RemoveVoter(ctx, v)
}

func (h *adminAPIs) removeRaftVoterResponse(_ *kmsg.RemoveRaftVoterRequest, _ struct{}, err error) kmsg.Response {
	resp := kmsg.NewPtrRemoveRaftVoterResponse()
	resp.ErrorCode, resp.ErrorMessage = errorCode(err), refusalText(err)
	return resp
}
