package kafkaserver

import (
	"context"
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/server/wire"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// adminCall is a decoded request of an API that registerAdmin has registered.
type adminCall struct {
	// req is the decoded request. Checks may remove items before apply and render use it.
	req kmsg.Request
	// timeout bounds the request, including the wait for a controller.
	timeout time.Duration
	// reason is why the client makes the change; "" if it gave none.
	reason string
	// readOnly is set for requests that change nothing.
	readOnly bool
	// apply executes the request. It runs on the controller only.
	apply func(ctx context.Context) error
	// render returns the response for the results of apply, or for the error with which the request failed as a whole.
	render func(err error) kmsg.Response
}

// refusal returns the response to a request that is denied as a whole, or nil.
func (c *adminCall) refusal(v *verdict) kmsg.Response {
	if v.err != nil {
		return c.render(v.err)
	}
	return v.response(c.req)
}

// registerAdmin registers an API whose requests are executed by the controller. It is called from the init function of the API's file:
//
//	func init() {
//		registerAdmin(&api{key: kmsg.CreateTopics, min: 2, max: 7}, (*adminAPIs).createTopics, (*adminAPIs).createTopicsResponse)
//	}
//
// The first method executes a request. It runs on the node that leads the metadata log, whichever node has received the request, and may
// run again there if it returns an error after which controllerclient.NothingDone is true. It returns the results of the single items, or
// an error if the request failed as a whole. The second method builds the response in the request's version (req.Version). It gets what
// the first one returned, or, on the node that has received the request, the error if no controller was reached or the outcome is unknown.
// In case of an error, results is the zero value.
//
// A request with a TimeoutMillis field may take that long, any other one api.patience. The methods own the decoded request; byte slices in
// it alias the frame and are invalid after the response is built.
func registerAdmin[Q any, P interface {
	*Q
	kmsg.Request
}, H, R any](a *api, apply func(H, context.Context, P) (R, error), render func(h H, req P, results R, err error) kmsg.Response) {
	a.admin = func(s *Server, version int16, body []byte) (*adminCall, error) {
		req := P(new(Q))
		req.SetVersion(version)
		if err := wire.DecodeRequest(req, body); err != nil {
			return nil, err
		}
		h := handlers[H](s)
		var results R
		return &adminCall{
			req:      req,
			timeout:  a.timeout(req),
			reason:   chronikapi.ReasonOf(req),
			readOnly: readOnly(req),
			apply: func(ctx context.Context) error {
				r, err := apply(h, ctx, req)
				if err == nil {
					results = r
				}
				return err
			},
			render: func(err error) kmsg.Response {
				if errors.Is(err, metalog.ErrUnknownOutcome) && readOnly(req) {
					err = unansweredRead{}
				}
				return render(h, req, results, err)
			},
		}, nil
	}
	add(a)
}

// unansweredRead replaces metalog.ErrUnknownOutcome for a request that changes nothing.
type unansweredRead struct{}

func (unansweredRead) Error() string {
	return "The controller stopped, was replaced or lost its majority before it answered. Nothing was changed."
}

// Unwrap returns Kafka's error.
func (unansweredRead) Unwrap() error { return kerr.RequestTimedOut }

// readOnly reports whether a request to the controller changes nothing.
func readOnly(req kmsg.Request) bool {
	switch r := req.(type) {
	case *kmsg.CreateTopicsRequest:
		return r.ValidateOnly
	case *kmsg.CreatePartitionsRequest:
		return r.ValidateOnly
	case *kmsg.AlterConfigsRequest:
		return r.ValidateOnly
	case *kmsg.IncrementalAlterConfigsRequest:
		return r.ValidateOnly
	case *kmsg.AlterClientQuotasRequest:
		return r.ValidateOnly
	case *kmsg.UpdateFeaturesRequest:
		return r.ValidateOnly
	case *chronikapi.AddNodeRequest:
		return r.ValidateOnly
	case *chronikapi.StartOperationRequest:
		return r.ValidateOnly
	case *chronikapi.RestoreTopicRequest:
		return r.ValidateOnly
	case *chronikapi.ElectUncleanRequest:
		return r.ValidateOnly
	case *chronikapi.RollbackRequest:
		return r.ValidateOnly
	case *chronikapi.ApplyRequest:
		return r.ValidateOnly
	case *chronikapi.CreateMirrorRequest:
		return r.ValidateOnly
	case *chronikapi.ChangeMirrorRequest:
		return r.ValidateOnly
	case *chronikapi.ClaimStoreRequest:
		return r.ValidateOnly
	case *chronikapi.CutOverMirrorRequest:
		return r.ValidateOnly
	case *chronikapi.RestoreBackupRequest:
		return r.Action == chronikapi.RestorePlan || r.Action == chronikapi.RestorePlanTopics || r.Action == chronikapi.RestoreDescribe
	case *kmsg.DescribeQuorumRequest, *chronikapi.DescribeOperationsRequest, *chronikapi.DescribeTrashRequest, *chronikapi.DescribeMirrorsRequest,
		*chronikapi.DescribeBackupsRequest:
		return true
	}
	return false
}

// timeout returns how long a request to the controller may take.
func (a *api) timeout(req kmsg.Request) time.Duration {
	if t, ok := req.(kmsg.TimeoutRequest); ok {
		return adminTimeout(t.Timeout())
	}
	if a.patience > 0 {
		return a.patience
	}
	return controllerWait
}

// authorOf returns a request's client as the author of its changes (B11).
func authorOf(r *request, reason string) metadata.Author {
	return metadata.Author{Principal: r.principal(), ClientID: r.clientName(), Address: r.host, Reason: reason}
}

// author returns the client of a forwarded request as the author of its changes.
func (f *forwarded) author(reason string) metadata.Author {
	a := metadata.Author{Principal: f.principal, Address: f.host, Reason: reason}
	if a.Principal == "" { // an earlier release has forwarded the request
		a.Principal = metadata.Anonymous
	}
	if f.clientID != nil {
		a.ClientID = *f.clientID
	}
	return a
}
