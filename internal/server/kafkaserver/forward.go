package kafkaserver

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controllerclient"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/chronik-io/chronik/internal/server/wire"
)

// Decisions of the controller are made only by the leader of the metadata log. If that is another node, the request is forwarded to its
// server unchanged; see internal/cluster/controllerclient. While no leader is known, the request waits; if it times out, nothing was done and the
// error is NOT_CONTROLLER. If the request was sent but no answer arrives, the outcome is unknown and the error is REQUEST_TIMED_OUT.

// Cluster is the server's view of the other nodes.
type Cluster interface {
	// Suspects returns the nodes that appear to have failed but have not been fenced by the controller yet; nil for none.
	Suspects() []int32
	// Lost returns those of the given nodes that have certainly stopped or are unreachable. It probes each node, which takes a round trip,
	// and does not wait for slow nodes.
	Lost(ctx context.Context, nodes []int32) []int32
	// Isolated reports whether this node has been without a controller for so long that others may lead its partitions.
	Isolated() bool
	// Confirmed reports whether a controller with a majority has confirmed this node's leaderships recently enough that no other node can
	// lead a partition that this node leads according to its metadata. If not, it requests a confirmation.
	Confirmed() bool
}

// Clients' permissions are checked by the node that receives a request and again by the controller, for the same client.

// throughController executes a client's request on the controller and returns the response. An error closes the connection.
func (s *Server) throughController(a *api, r *request, body []byte) (*buffer, error) {
	call, err := a.admin(s, r.version, body)
	if err != nil {
		return nil, err
	}
	v := s.admin.alterLoggers(r, call.req, r.access(s.guard).verdictOn(call.req))
	if resp := call.refusal(&v); resp != nil {
		return encode(a, r, resp), nil
	}
	ctx, cancel := context.WithTimeout(r.ctx, call.timeout)
	defer cancel()
	ctx = metalog.WithAuthor(ctx, authorOf(r, call.reason))
	if r.placed != nil {
		ctx = metalog.NotifyPlaced(ctx, r.placed)
	}
	var forwarded *buffer
	err = s.deps.Client.Admin(ctx, &controllerclient.AdminRequest{
		ReadOnly: call.readOnly,
		Ordered:  !call.readOnly,
		Here:     call.apply,
		Encode: func() []byte {
			if v.amend != nil { // items may have been removed
				return appendForwardedRequest(nil, r, call.req.AppendTo(nil))
			}
			return appendForwardedRequest(nil, r, body)
		},
		Decode: func(b []byte) (err error) {
			forwarded, err = s.relay(a, r, call, &v, b)
			return err
		},
	})
	if forwarded != nil {
		return forwarded, nil
	}
	return s.ownResponse(a, r, call, &v, err), nil
}

// relay returns the client's response for b, which the controller has built and which has no header.
func (s *Server) relay(a *api, r *request, call *adminCall, v *verdict, b []byte) (*buffer, error) {
	if v.amend != nil {
		resp := call.req.ResponseKind()
		if err := resp.ReadFrom(b); err != nil {
			return nil, fmt.Errorf("%w: read the controller's response: %w", metalog.ErrUnknownOutcome, err)
		}
		return encode(a, r, v.complete(resp)), nil
	}
	s.stats.errors.countEncoded(r.conn, call.req, b)
	buf := getBuffer(len(b) + 16)
	buf.b = finishFrame(append(appendResponseHeader(buf.b, r.corrID, r.version >= a.flexFrom), b...))
	return buf, nil
}

// ownResponse returns the response to a request that has run on this node, or has failed with err.
func (s *Server) ownResponse(a *api, r *request, call *adminCall, v *verdict, err error) *buffer {
	if err != nil && r.ctx.Err() == nil {
		s.log.Warn("controller request failed", "api", chronikapi.Name(r.key), "client", printable(r.clientName()), "error", err)
	}
	return encode(a, r, v.complete(call.render(err)))
}

// ServeForwarded executes a request that another node has forwarded to this node as the leader of the metadata log; see
// controllerclient.Client.ServeAdmin.
func (s *Server) ServeForwarded(ctx context.Context, payload []byte) ([]byte, error) {
	f, err := decodeForwarded(payload)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", controllerclient.ErrNotServed, err)
	}
	switch f.kind {
	case forwardCreate, forwardAuthored:
		return s.creator.serveForwardedCreation(ctx, f)
	case forwardProducerIDs:
		return s.serveForwardedProducerIDs(ctx, f)
	}
	a := lookup(f.key, f.version)
	if a == nil || a.admin == nil {
		return nil, fmt.Errorf("%w: API key %d, version %d", controllerclient.ErrNotServed, f.key, f.version)
	}
	_, _, err = wire.WalkRequest(a.schemas[f.version-a.serveMin], f.body)
	var call *adminCall
	if err == nil {
		call, err = a.admin(s, f.version, f.body)
	}
	if err != nil {
		return nil, errors.Join(controllerclient.ErrNotServed, err)
	}
	by := f.author(call.reason)
	v := s.guard.accessFor(f.key, authz.Client{Principal: by.Principal, Host: by.Address}).verdictOn(call.req)
	resp := call.refusal(&v)
	if resp == nil {
		if err = call.apply(metalog.WithAuthor(ctx, by)); controllerclient.NothingDone(err) {
			return nil, err
		}
		resp = v.complete(call.render(err))
	}
	resp.SetVersion(f.version)
	return resp.AppendTo(nil), nil
}
