package kafkaserver

import (
	"context"
	"fmt"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.ClaimStore), private: true}, (*operatorAPIs).claimStore, mirrorResponse)
	mapErrors(errorMapping{owner.ErrClaimRefused, kerr.InvalidRequest}, errorMapping{owner.ErrForgetRefused, kerr.InvalidRequest})
}

// claimStore begins or reports a claim of the store, or its plan. With Forget it gives up the store.
func (h *operatorAPIs) claimStore(ctx context.Context, req *chronikapi.ClaimStoreRequest) (*chronikapi.ClaimStoreResponse, error) {
	switch {
	case req.Forget && h.forgetter == nil:
		return nil, owner.ErrForgetRefused
	case req.Forget:
		return h.forgetter.Forget(ctx, req)
	case h.claims == nil:
		return nil, fmt.Errorf("%w: the controller's node has no [store] section in its configuration", owner.ErrClaimRefused)
	}
	return h.claims.Claim(ctx, req)
}
