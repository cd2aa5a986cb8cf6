package kafkaserver

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.CutOverMirror), private: true, patience: 20 * time.Second}, (*operatorAPIs).cutOverMirror, mirrorResponse)
}

// cutOverMirror plans, begins or reports a promotion or a failover.
func (h *operatorAPIs) cutOverMirror(ctx context.Context, req *chronikapi.CutOverMirrorRequest) (*chronikapi.CutOverMirrorResponse, error) {
	if h.mirrors == nil {
		return nil, errNoMirrors
	}
	return h.mirrors.CutOver(ctx, req)
}
