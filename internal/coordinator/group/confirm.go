package group

import (
	"context"
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// A coordinator that is partitioned from the other nodes, but not from its clients, does not know what its successor has stored. Offsets
// from its memory would make consumers go back, and its refusals would make members leave a group that they belong to. Both are therefore
// returned only while no other node can be the coordinator (R18). The answer to a request that stored something needs no confirmation: it
// is already committed.

// change is like call, for requests that write to the log. It confirms the leadership before it returns a refusal.
func change[T any](ctx context.Context, c *Coordinator, group string, timeout time.Duration, fn func(*machine, *reply[T])) (T, error) {
	v, in, err := call(ctx, c, group, timeout, fn)
	return v, c.confirmRefusal(ctx, group, in, err)
}

// read is like call, for requests that are answered from memory, which may be stale.
func read[T any](ctx context.Context, c *Coordinator, group string, timeout time.Duration, fn func(*machine, *reply[T])) (T, error) {
	v, in, err := call(ctx, c, group, timeout, fn)
	if err == nil {
		err = c.store.Confirm(ctx, c.PartitionOf(group), in.epoch)
	} else {
		err = c.confirmRefusal(ctx, group, in, err)
	}
	if err != nil {
		var none T
		return none, err
	}
	return v, nil
}

// confirmRefusal returns err, the answer of a group in a term, or statelog.ErrNotCoordinator if err is a refusal that may be stale.
func (c *Coordinator) confirmRefusal(ctx context.Context, group string, in *term, err error) error {
	if err == nil || in == nil || ctx.Err() != nil {
		return err
	}
	for _, later := range []error{statelog.ErrNotCoordinator, statelog.ErrNotAvailable, statelog.ErrLoading, ErrStopped} { // retriable errors
		if errors.Is(err, later) {
			return err
		}
	}
	if unsure := c.store.Confirm(ctx, c.PartitionOf(group), in.epoch); unsure != nil {
		return unsure
	}
	return err
}
