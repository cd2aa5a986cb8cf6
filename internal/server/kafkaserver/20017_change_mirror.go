package kafkaserver

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.ChangeMirror), private: true, patience: 20 * time.Second}, (*Server).changeMirror, mirrorResponse)
}

// changeMirror pauses, resumes or recopies topics of a mirror, or deletes it.
func (s *Server) changeMirror(ctx context.Context, req *chronikapi.ChangeMirrorRequest) (*chronikapi.ChangeMirrorResponse, error) {
	if s.deps.Mirrors == nil {
		return nil, errNoMirrors
	}
	return s.deps.Mirrors.Change(ctx, req)
}
