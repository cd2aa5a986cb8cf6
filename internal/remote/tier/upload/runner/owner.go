package runner

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/remote/tier/upload"
)

// sharedOwner lets all partitions share one check of the owner for a short time. In an outage that check is the node's only request.
type sharedOwner struct {
	owner upload.Owner
	valid time.Duration

	turn    chan struct{} // bound 1: full while the fields below are in use
	until   time.Time
	reached int64
	err     error
}

func newSharedOwner(owner upload.Owner, valid time.Duration) *sharedOwner {
	return &sharedOwner{owner: owner, valid: valid, turn: make(chan struct{}, 1)}
}

func (s *sharedOwner) Check(ctx context.Context) (int64, error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return -1, ctx.Err()
	}
	if !time.Now().Before(s.until) {
		s.reached, s.err = s.owner.Check(ctx)
		s.until = time.Now().Add(s.valid)
	}
	return s.reached, s.err
}
