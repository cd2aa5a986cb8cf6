// Package poll is the loop in which tests wait for a condition. A failure shows the last error. It has no state.
package poll

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
)

// Retry repeats attempt until it succeeds or ctx is done. It makes at least one attempt. The error contains the context's error and the last one
// of attempt, leaving out a timeout that would hide a more useful error.
//
// Pauses last from 1 to 100 ms: as long as the attempt took, or a twentieth of the time so far if that is more. So a short wait ends promptly, and
// an attempt that starts a process leaves the processor to the nodes.
func Retry(ctx context.Context, attempt func() error) error {
	var last error
	for began := time.Now(); ; {
		tried := time.Now()
		err := attempt()
		if err == nil {
			return nil
		}
		if f, ok := err.(final); ok {
			return f.error
		}
		if last == nil || !errors.Is(err, context.DeadlineExceeded) {
			last = err
		}
		if err := pause.For(ctx, min(max(time.Millisecond, time.Since(tried), time.Since(began)/20), 100*time.Millisecond)); err != nil {
			return fmt.Errorf("%w after %v: %w", err, time.Since(began).Round(time.Millisecond), last)
		}
	}
}

type final struct{ error }

// FinalIf returns err for an attempt to return. If stop is true, Retry makes no further attempt, and returns err.
func FinalIf(err error, stop bool) error {
	if err != nil && stop {
		return final{err}
	}
	return err
}

// Within is Retry for at most the given time.
func Within(ctx context.Context, within time.Duration, attempt func() error) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	return Retry(ctx, attempt)
}

// Until fails the test unless attempt succeeds within the time. It also works in a cleanup function.
func Until(t testing.TB, within time.Duration, what string, attempt func() error) {
	t.Helper()
	if err := Within(context.Background(), within, attempt); err != nil {
		t.Fatalf("waiting for %s: %v", what, err)
	}
}

var errFalse = errors.New("the condition is false")

// True is Until for a condition that has nothing to report.
func True(t testing.TB, within time.Duration, what string, ok func() bool) {
	t.Helper()
	Until(t, within, what, attemptOf(ok))
}

// Reached is Within for a condition that has nothing to report.
func Reached(ctx context.Context, within time.Duration, ok func() bool) bool {
	return Within(ctx, within, attemptOf(ok)) == nil
}

func attemptOf(ok func() bool) func() error {
	return func() error {
		if !ok() {
			return errFalse
		}
		return nil
	}
}
