package metaclient

import (
	"context"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestTransactionsAfterAFailover removes a coordinator that the client has cached, so that the
// next connection to it is refused.
func TestTransactionsAfterAFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := &memory{}
		cl, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.ListenFn(network.listen))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		dialer := kgo.Dialer(func(ctx context.Context, kind, address string) (net.Conn, error) {
			conn, err := network.dial(ctx, kind, address)
			if err != nil {
				return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
			}
			return conn, nil
		})
		c, err := OpenTarget("chronikctl", Target{Bootstrap: cl.ListenAddrs()}, dialer)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		c.base = append(c.base, dialer)
		if _, err := c.Transactions(t.Context(), time.Now(), "payments"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute) // the client closes its idle connections
		if err := cl.RemoveNode(cl.CoordinatorFor("payments")); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Transactions(t.Context(), time.Now(), "payments"); err != nil {
			t.Error(err)
		}
	})
}
