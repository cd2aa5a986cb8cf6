package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.DescribeMirrors), private: true}, (*operatorAPIs).describeMirrors, mirrorResponse)
}

// describeMirrors returns the state of the mirrors.
func (h *operatorAPIs) describeMirrors(ctx context.Context, req *chronikapi.DescribeMirrorsRequest) (*chronikapi.DescribeMirrorsResponse, error) {
	if h.mirrors == nil {
		return nil, errNoMirrors
	}
	return h.mirrors.Describe(ctx, req)
}
