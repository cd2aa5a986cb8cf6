package kafkaserver

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.CreateMirror), private: true, patience: 55 * time.Second}, (*Server).createMirror, mirrorResponse)
}

// createMirror checks a source, and creates a mirror of it.
func (s *Server) createMirror(ctx context.Context, req *chronikapi.CreateMirrorRequest) (*chronikapi.CreateMirrorResponse, error) {
	if s.deps.Mirrors == nil {
		return nil, errNoMirrors
	}
	return s.deps.Mirrors.Create(ctx, req)
}
