package kafkaserver

import (
	"context"
	"fmt"
	"reflect"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/remote/mirror"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Mirrors answers the requests about mirrors while this node is the controller; see mirror.Director.
type Mirrors interface {
	Create(context.Context, *chronikapi.CreateMirrorRequest) (*chronikapi.CreateMirrorResponse, error)
	Describe(context.Context, *chronikapi.DescribeMirrorsRequest) (*chronikapi.DescribeMirrorsResponse, error)
	Change(context.Context, *chronikapi.ChangeMirrorRequest) (*chronikapi.ChangeMirrorResponse, error)
	CutOver(context.Context, *chronikapi.CutOverMirrorRequest) (*chronikapi.CutOverMirrorResponse, error)
}

var errNoMirrors = fmt.Errorf("%w: this server has no mirrors", kerr.UnsupportedVersion)

func init() {
	mapErrors(errorMapping{mirror.ErrInvalid, kerr.InvalidRequest}, errorMapping{mirror.ErrUnavailable, kerr.BrokerNotAvailable})
}

// mirrorResponse returns the director's response to a request, or one that has only the error.
func mirrorResponse[Q kmsg.Request, R kmsg.Response](_ *operatorAPIs, req Q, resp R, err error) kmsg.Response {
	if err == nil {
		resp.SetVersion(req.GetVersion())
		return resp
	}
	failed := req.ResponseKind()
	fields := reflect.ValueOf(failed).Elem()
	fields.FieldByName("ErrorCode").SetInt(int64(errorCode(err)))
	fields.FieldByName("ErrorMessage").SetString(messageOf(err))
	return failed
}

// CreateOffsetsTopic creates __consumer_offsets unless it exists.
func (s *Server) CreateOffsetsTopic(ctx context.Context) error {
	_, err := s.creator.groupTopic(ctx)
	return err
}

// EnforcesACLs reports whether there is an authorizer that does more than log its decisions.
func (s *Server) EnforcesACLs() bool { return enforces(s.guard.authorizerAt(s.image())) }

// OpenWithoutACL reports whether this node has an authorizer that allows what no ACL mentions.
func (s *Server) OpenWithoutACL() bool {
	a := s.guard.authorizerAt(s.image())
	return a != nil && a.OpenWithoutACL
}
