// Package pause has the sleep that a context can end, and tickers that share their wake-ups (tick.go).
package pause

import (
	"context"
	"time"
)

// For waits for d, or until ctx is done. It returns the context's error, also if d is not positive.
func For(ctx context.Context, d time.Duration) error { return OrWake(ctx, d, nil) }

// OrWake is For, but also ends at a value on wake.
func OrWake(ctx context.Context, d time.Duration, wake <-chan struct{}) error {
	if d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-wake:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}
