package broker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
)

// A node that does not answer, such as a stopped process, delays metadata requests by one short wait per second. A node whose connection
// has closed is lost immediately.
func TestSlowNodesAreNotAskedEachTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q questions
		asked := 0
		silent := func(ctx context.Context) error {
			asked++
			<-ctx.Done()
			return ctx.Err()
		}
		ask := func(by func(context.Context) error, lost bool, took time.Duration) {
			t.Helper()
			begin := time.Now()
			if got := q.lost(t.Context(), 2, by); got != lost || time.Since(begin) != took {
				t.Fatalf("lost %t after %v, want %t after %v", got, time.Since(begin), lost, took)
			}
		}
		ask(silent, false, aliveWithin)
		ask(silent, false, 0)
		time.Sleep(slowFor - time.Millisecond)
		ask(silent, false, 0)
		time.Sleep(time.Millisecond)
		ask(silent, false, aliveWithin)
		if asked != 2 {
			t.Fatalf("asked %d times", asked)
		}
		time.Sleep(slowFor)
		ask(func(context.Context) error { return peer.ErrUnreachable }, true, 0)
		ask(func(context.Context) error { return nil }, false, 0)
	})
}
