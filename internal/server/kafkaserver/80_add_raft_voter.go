package kafkaserver

import (
	"context"
	"strings"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.AddRaftVoter, min: 0, max: 0}, (*adminAPIs).addRaftVoter, (*adminAPIs).addRaftVoterResponse)
}

// addRaftVoter admits a node that is waiting to join. In Kafka the node would become a voter at once; here the cluster chooses the voters,
// and the node is an observer until more voters are needed.
func (h *adminAPIs) addRaftVoter(ctx context.Context, req *kmsg.AddRaftVoterRequest) (struct{}, error) {
	if err := h.sameCluster(req.ClusterID); err != nil {
		return struct{}{}, err
	}
	return struct{}{}, h.controller.AddVoter(ctx, metadata.Voter{NodeID: req.VoterID, DiskID: req.VoterDirectoryID}, voterEndpoints(req.Listeners))
}

// voterEndpoints converts the listeners of a new voter. Kafka's controller listener corresponds to the wal port.
func voterEndpoints(listeners []kmsg.AddRaftVoterRequestListener) []metadata.Endpoint {
	all := []metadata.Endpoint{} // nil would stand for the known ones
	for _, l := range listeners {
		e := metadata.Endpoint{Listener: metadata.ListenerWAL, Host: l.Host, Port: int32(l.Port)}
		for _, name := range []string{metadata.ListenerKafka, metadata.ListenerRaft} {
			if strings.EqualFold(l.Name, name) {
				e.Listener = name
			}
		}
		all = append(all, e)
	}
	return all
}

func (h *adminAPIs) addRaftVoterResponse(_ *kmsg.AddRaftVoterRequest, _ struct{}, err error) kmsg.Response {
	resp := kmsg.NewPtrAddRaftVoterResponse()
	resp.ErrorCode, resp.ErrorMessage = errorCode(err), refusalText(err)
	return resp
}

// sameCluster returns an error if a request is for another cluster. Requests without a cluster id are accepted.
func (h *adminAPIs) sameCluster(id *string) error {
	if id != nil && *id != h.clusterID {
		return &controller.Refusal{Reason: kerr.InconsistentClusterID, Message: "This is cluster " + h.clusterID + "."}
	}
	return nil
}
