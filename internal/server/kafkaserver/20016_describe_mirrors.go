package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.DescribeMirrors), private: true}, (*Server).describeMirrors, mirrorResponse)
}

// describeMirrors returns the state of the mirrors.
func (s *Server) describeMirrors(ctx context.Context, req *chronikapi.DescribeMirrorsRequest) (*chronikapi.DescribeMirrorsResponse, error) {
	if s.deps.Mirrors == nil {
		return nil, errNoMirrors
	}
	return s.deps.Mirrors.Describe(ctx, req)
}
