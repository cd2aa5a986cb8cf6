package metaclient

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The bootstrap addresses of a cluster that has shrunk are mostly dead.
func TestChangesOutlastRefusedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := &memory{}
		cl, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.ListenFn(network.listen))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		var dials atomic.Int32
		c, err := OpenTarget("chronikctl", Target{Bootstrap: cl.ListenAddrs()}, kgo.Dialer(func(ctx context.Context, kind, address string) (net.Conn, error) {
			if dials.Add(1) <= 30 {
				return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
			}
			return network.dial(ctx, kind, address)
		}))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if _, err := c.control(ctx, "test", kmsg.NewPtrApiVersionsRequest()); err != nil {
			t.Error(err)
		}
	})
}
