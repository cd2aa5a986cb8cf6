package metaclient

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestRetry(t *testing.T) {
	for _, c := range []struct {
		err  error
		want int // calls
	}{{nil, 1}, {kerr.OffsetNotAvailable, 3}, {kerr.LeaderNotAvailable, 3}, {kerr.UnknownTopicOrPartition, 1}, {kerr.TopicAuthorizationFailed, 1}, {kgo.ErrClientClosed, 1}} {
		calls := 0
		err := Retry(t.Context(), func() error {
			if calls++; calls == 3 {
				return nil
			}
			return c.err
		})
		if calls != c.want || c.want == 3 && err != nil || c.want == 1 && !errors.Is(err, c.err) {
			t.Errorf("%v: %d calls, %v", c.err, calls, err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if err := Retry(ctx, func() error { return kerr.OffsetNotAvailable }); !errors.Is(err, kerr.OffsetNotAvailable) {
		t.Errorf("after the timeout: %v", err)
	}
}
