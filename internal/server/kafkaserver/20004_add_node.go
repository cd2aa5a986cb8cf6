package kafkaserver

import (
	"context"
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.AddNode), private: true, patience: 20 * time.Second}, (*operatorAPIs).addNode, (*operatorAPIs).addNodeResponse)
}

// admission is a node that is admitted, or could be. err is the reason why it cannot.
type admission struct {
	controller.Applicant
	former [16]byte
	only   []metadata.OnlyCopy // on the former disk
	err    error
}

// checkAddNode requires the permission to alter the cluster. It narrows AcceptListed to the topics that the client may describe: its user
// has not been asked about the others.
func checkAddNode(x *access, req *chronikapi.AddNodeRequest) verdict {
	err := x.refuse(metadata.OpAlter, metadata.ACLCluster, metadata.ClusterResource)
	if err == nil && req.ReplaceDisk && req.AcceptListed {
		req.AcceptListed = false
		for _, c := range x.im.OnlyCopies(req.NodeID) {
			if !c.Trashed && x.sees(metadata.OpDescribe, metadata.ACLTopic, c.Topic) {
				req.Accepted = append(req.Accepted, chronikapi.OnlyCopy(c))
			}
		}
	}
	return verdict{err: err}
}

// addNode admits a node, or gives it a new disk.
func (h *operatorAPIs) addNode(ctx context.Context, req *chronikapi.AddNodeRequest) (a admission, err error) {
	endpoints := make([]metadata.Endpoint, len(req.Endpoints))
	for i, e := range req.Endpoints {
		endpoints[i] = metadata.Endpoint{Listener: e.Listener, Host: e.Host, Port: e.Port}
	}
	if len(endpoints) == 0 && req.ReplaceDisk {
		endpoints = nil
	}
	c := h.controller
	if n := c.Image().Node(req.NodeID); n != nil {
		a.former = n.DiskID
	}
	switch {
	case req.ValidateOnly && !req.ReplaceDisk:
		a.Applicant, err = c.InspectNewNode(ctx, req.NodeID, endpoints)
	case req.ValidateOnly:
		if a.Applicant, err = c.InspectNode(ctx, req.NodeID, endpoints); err == nil {
			a.only = c.Image().OnlyCopies(req.NodeID)
		}
	case req.ReplaceDisk:
		a.Applicant, err = c.ReplaceDisk(ctx, req.NodeID, endpoints, acceptedLoss(req))
	default:
		a.Applicant, err = c.AddNode(ctx, req.NodeID, endpoints)
	}
	if r := (*controller.Refusal)(nil); errors.As(err, &r) {
		a.err, err = err, nil // the response also describes a node that is refused
	}
	return a, err
}

// acceptedLoss returns the function that reports whether the client of a request has accepted the loss of an only copy.
func acceptedLoss(req *chronikapi.AddNodeRequest) func(metadata.OnlyCopy) bool {
	named := make(map[metadata.OnlyCopy]bool, len(req.Accepted))
	for _, c := range req.Accepted {
		named[metadata.OnlyCopy(c)] = true
	}
	return func(c metadata.OnlyCopy) bool { return named[c] || req.AcceptListed && !c.Trashed }
}

func (h *operatorAPIs) addNodeResponse(req *chronikapi.AddNodeRequest, a admission, err error) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.AddNodeResponse)
	if err == nil {
		err = a.err
	}
	resp.ErrorCode, resp.ErrorMessage = errorCode(err), messageOf(err)
	resp.Unreachable = errors.Is(err, controller.ErrNodeUnreachable)
	resp.DiskID, resp.SoftwareVersion, resp.ClockAheadMs, resp.FormerDiskID = a.DiskID, a.Version, a.ClockAheadMs, a.former
	resp.ReachedBy, resp.FreeBytes, resp.TotalBytes = a.ReachedBy, a.FreeBytes, a.TotalBytes
	resp.Guarded, resp.Warning = true, a.Warning(h.image())
	if a.Rack != nil {
		resp.Rack, resp.RackKnown = *a.Rack, true
	}
	for _, c := range a.only {
		resp.OnlyCopies = append(resp.OnlyCopies, chronikapi.OnlyCopy(c))
	}
	for _, e := range a.Advertised {
		resp.Advertised = append(resp.Advertised, chronikapi.NodeEndpoint{Listener: e.Listener, Host: e.Host, Port: e.Port})
	}
	return resp
}

// messageOf returns the text of an error, "" for none.
func messageOf(err error) string {
	if text := errorText(err); text != nil {
		return *text
	}
	return ""
}
