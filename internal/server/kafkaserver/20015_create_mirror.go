package kafkaserver

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.CreateMirror), private: true, patience: 55 * time.Second}, (*operatorAPIs).createMirror, mirrorResponse)
}

// createMirror checks a source, and creates a mirror of it.
func (h *operatorAPIs) createMirror(ctx context.Context, req *chronikapi.CreateMirrorRequest) (*chronikapi.CreateMirrorResponse, error) {
	if h.mirrors == nil {
		return nil, errNoMirrors
	}
	return h.mirrors.Create(ctx, req)
}
