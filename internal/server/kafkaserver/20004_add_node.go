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
	registerAdmin(&api{key: kmsg.Key(chronikapi.AddNode), private: true, patience: 20 * time.Second}, (*Server).addNode, (*Server).addNodeResponse)
}

// admission is a node that is admitted, or could be. err is the reason why it cannot.
type admission struct {
	controller.Applicant
	former [16]byte
	err    error
}

// addNode admits a node, or gives it a new disk.
func (s *Server) addNode(ctx context.Context, req *chronikapi.AddNodeRequest) (a admission, err error) {
	endpoints := make([]metadata.Endpoint, len(req.Endpoints))
	for i, e := range req.Endpoints {
		endpoints[i] = metadata.Endpoint{Listener: e.Listener, Host: e.Host, Port: e.Port}
	}
	if len(endpoints) == 0 && req.ReplaceDisk {
		endpoints = nil
	}
	c := s.deps.Controller
	if n := c.Image().Node(req.NodeID); n != nil {
		a.former = n.DiskID
	}
	switch {
	case req.ValidateOnly && !req.ReplaceDisk:
		a.Applicant, err = c.InspectNewNode(ctx, req.NodeID, endpoints)
	case req.ValidateOnly:
		a.Applicant, err = c.InspectNode(ctx, req.NodeID, endpoints)
	case req.ReplaceDisk:
		a.Applicant, err = c.ReplaceDisk(ctx, req.NodeID, endpoints)
	default:
		a.Applicant, err = c.AddNode(ctx, req.NodeID, endpoints)
	}
	if r := (*controller.Refusal)(nil); errors.As(err, &r) {
		a.err, err = err, nil // the response also describes a node that is refused
	}
	return a, err
}

func (s *Server) addNodeResponse(req *chronikapi.AddNodeRequest, a admission, err error) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.AddNodeResponse)
	if err == nil {
		err = a.err
	}
	resp.ErrorCode, resp.ErrorMessage = errorCode(err), messageOf(err)
	resp.Unreachable = errors.Is(err, controller.ErrNodeUnreachable)
	resp.DiskID, resp.SoftwareVersion, resp.ClockAheadMs, resp.FormerDiskID = a.DiskID, a.Version, a.ClockAheadMs, a.former
	resp.ReachedBy, resp.FreeBytes, resp.TotalBytes = a.ReachedBy, a.FreeBytes, a.TotalBytes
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
