package kafkaserver

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.ChangeMirror), private: true, patience: 20 * time.Second}, (*operatorAPIs).changeMirror, mirrorResponse)
}

// changeMirror pauses, resumes or recopies topics of a mirror, or deletes it.
func (h *operatorAPIs) changeMirror(ctx context.Context, req *chronikapi.ChangeMirrorRequest) (*chronikapi.ChangeMirrorResponse, error) {
	if h.mirrors == nil {
		return nil, errNoMirrors
	}
	return h.mirrors.Change(ctx, req)
}
