package statelog

import (
	"context"
	"time"
)

// Call runs fn on the machine of a partition, and waits for its reply until ctx ends or, if timeout is positive, until that has passed. in is
// the term in which fn ran, or nil if it did not run. Nothing is confirmed.
func Call[M Machine, T any](ctx context.Context, h *Host[M], partition int32, timeout time.Duration, fn func(M, *Reply[T])) (v T, in *Term[M], err error) {
	type outcome struct {
		value T
		err   error
	}
	answers := make(chan outcome, 1)
	reply := NewReply(func(v T, err error) { answers <- outcome{v, err} })
	if in, err = h.Enter(ctx, partition, func(m M) { fn(m, reply) }); err != nil {
		return v, nil, err
	}
	select { // most requests are answered immediately
	case a := <-answers:
		return a.value, in, a.err
	default:
	}
	var expired <-chan time.Time
	if timeout > 0 {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		expired = timer.C
	}
	select {
	case a := <-answers:
		return a.value, in, a.err
	case <-ctx.Done():
		return v, in, ctx.Err()
	case <-expired:
		return v, in, ErrNotAvailable
	}
}

// Change is Call for requests that write to the log. It confirms the leadership before it returns a refusal (L8).
func Change[M Machine, T any](ctx context.Context, h *Host[M], partition int32, timeout time.Duration, fn func(M, *Reply[T])) (T, error) {
	v, in, err := Call(ctx, h, partition, timeout, fn)
	return v, in.ConfirmRefusal(ctx, err)
}

// Read is Call for requests that are answered from memory. It confirms the leadership before it returns an answer or a refusal (L8).
func Read[M Machine, T any](ctx context.Context, h *Host[M], partition int32, timeout time.Duration, fn func(M, *Reply[T])) (T, error) {
	v, in, err := Call(ctx, h, partition, timeout, fn)
	if err == nil {
		err = in.Confirm(ctx)
	} else {
		err = in.ConfirmRefusal(ctx, err)
	}
	if err != nil {
		var none T
		return none, err
	}
	return v, nil
}
