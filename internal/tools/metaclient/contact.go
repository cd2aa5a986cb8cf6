package metaclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Contact records whether brokers respond to a client. Pass it to the client with kgo.WithHooks. It is safe for concurrent use.
//
// The client library retries silently while no broker responds. Without a Contact, a consumer cannot tell a dead cluster from an idle
// topic.
type Contact struct {
	connected atomic.Int64           // number of connections opened so far
	answered  atomic.Int64           // time of the last response in Unix nanoseconds
	failure   atomic.Pointer[string] // last failure since that response, with the broker's address
}

// NewContact returns a Contact whose silence starts now.
func NewContact() *Contact {
	c := &Contact{}
	c.answered.Store(time.Now().UnixNano())
	return c
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (c *Contact) OnBrokerConnect(meta kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil {
		c.connected.Add(1)
	}
	c.note(meta, err)
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (c *Contact) OnBrokerE2E(meta kgo.BrokerMetadata, _ int16, e2e kgo.BrokerE2E) {
	c.note(meta, e2e.Err())
}

func (c *Contact) note(meta kgo.BrokerMetadata, err error) {
	switch {
	case err == nil:
		c.answered.Store(time.Now().UnixNano())
		if c.failure.Load() != nil {
			c.failure.Store(nil)
		}
	case errors.Is(err, context.Canceled), errors.Is(err, kgo.ErrClientClosed), errors.Is(err, net.ErrClosed): // closed by this side
	default:
		s := fmt.Sprintf("%s: %s", net.JoinHostPort(meta.Host, strconv.Itoa(int(meta.Port))), dialCause(err))
		c.failure.Store(&s)
	}
}

// Silence returns the time since the last response of a broker, and the last failure since then, or "" if there is none.
func (c *Contact) Silence() (time.Duration, string) {
	return time.Since(time.Unix(0, c.answered.Load())), deref(c.failure.Load())
}

// Connections returns the number of connections opened so far. Responses on a new one may come from another cluster.
func (c *Contact) Connections() int64 { return c.connected.Load() }

// maxClose is the maximum time to wait for a client to close.
const maxClose = 2 * time.Second

// CloseWithin calls a client's close function and waits at most two seconds for it. Closing sends requests to brokers and waits for those
// that do not respond. It continues in the background after that.
func CloseWithin(closeClient func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		closeClient()
	}()
	select {
	case <-done:
	case <-time.After(maxClose):
	}
}
