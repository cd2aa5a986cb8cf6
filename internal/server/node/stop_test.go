package node

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/broker"
)

// Steps that wait for others as long as they may leave time to close the logs.
func TestStopKeepsTimeForTheLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Node{}
		closed := false
		n.onStop("partitions", func(context.Context) error {
			time.Sleep(closeWithin - time.Millisecond)
			closed = true
			return nil
		})
		for _, name := range []string{"kafka port", "leadership"} {
			n.onStop(name, func(ctx context.Context) error {
				<-ctx.Done()
				return nil
			})
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := n.Stop(ctx); err != nil || !closed {
			t.Errorf("stop: %v; logs closed: %v", err, closed)
		}
	})
}

// The bounds of the steps that wait for other nodes leave time for the clients.
func TestStopBoundsAddUp(t *testing.T) {
	const all = 5 * time.Second // of chronik-server
	if sum := broker.ResignWithin + closeWithin; sum > all-300*time.Millisecond {
		t.Errorf("the bounds add up to %v of %v", sum, all)
	}
}
