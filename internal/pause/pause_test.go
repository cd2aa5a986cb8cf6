package pause

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestPauseEndsAtTheFirstCause(t *testing.T) {
	for _, c := range []struct {
		d, wake, timeout, want time.Duration
		err                    error
	}{{1, 2, 3, 1, nil}, {2, 1, 3, 1, nil}, {3, 2, 1, 1, context.DeadlineExceeded}, {-1, 2, 3, 0, nil}, {0, 2, 0, 0, context.DeadlineExceeded}} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			wake, began := make(chan struct{}), time.Now()
			time.AfterFunc(c.wake, func() { close(wake) })
			if err := OrWake(ctx, c.d, wake); !errors.Is(err, c.err) || time.Since(began) != c.want {
				t.Errorf("%+v: %v after %v", c, err, time.Since(began))
			}
		})
	}
}
