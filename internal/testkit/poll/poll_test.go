package poll

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetryReportsTheLastUsefulError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		calls := 0
		err := Retry(ctx, func() error {
			calls++
			return []error{io.EOF, io.ErrShortWrite, context.DeadlineExceeded}[min(calls, 3)-1]
		})
		if !errors.Is(err, io.ErrShortWrite) || !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, io.EOF) {
			t.Errorf("after %d attempts: %v", calls, err)
		}
		if err := Retry(ctx, func() error { return nil }); err != nil {
			t.Errorf("no attempt after the deadline: %v", err)
		}
	})
}

func TestAFinalErrorEndsTheAttempts(t *testing.T) {
	calls := 0
	if err := Within(t.Context(), time.Minute, func() error { calls++; return FinalIf(io.EOF, calls == 3) }); err != io.EOF || calls != 3 {
		t.Errorf("after %d attempts: %v", calls, err)
	}
}
