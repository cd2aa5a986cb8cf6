package kafkaserver

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.CutOverMirror), private: true, patience: 20 * time.Second}, (*Server).cutOverMirror, mirrorResponse)
}

// cutOverMirror plans, begins or reports a promotion or a failover.
func (s *Server) cutOverMirror(ctx context.Context, req *chronikapi.CutOverMirrorRequest) (*chronikapi.CutOverMirrorResponse, error) {
	if s.deps.Mirrors == nil {
		return nil, errNoMirrors
	}
	return s.deps.Mirrors.CutOver(ctx, req)
}
