package kafkaserver

import (
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/server/transport/memnet"
)

// hangGuard ends a wait in real time for something that never happens. It is too long to say anything about speed.
const hangGuard = time.Minute

// networks maps the tests that run in virtual time to their *memnet.Network.
var networks sync.Map

// virtual runs a test with connections in memory and in virtual time, which passes only while all goroutines wait. So the test may assert
// how long something takes, however busy the machine is. It cannot have subtests.
func virtual(t *testing.T, test func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		networks.Store(t, new(memnet.Network))
		t.Cleanup(func() { networks.Delete(t) })
		test(t)
	})
}

// virtualAndSockets runs a test twice, for behavior that depends on both time and the kernel.
func virtualAndSockets(t *testing.T, test func(*testing.T)) {
	t.Run("virtual", func(t *testing.T) { virtual(t, test) })
	t.Run("sockets", test)
}

// listen returns a listener on the test's network.
func listen(t testing.TB) (net.Listener, error) {
	if n, ok := networks.Load(t); ok {
		return n.(*memnet.Network).Listen(), nil
	}
	return net.Listen("tcp", "127.0.0.1:0")
}

// connect dials an address on the test's network.
func connect(t testing.TB, address string) (net.Conn, error) {
	if n, ok := networks.Load(t); ok {
		return n.(*memnet.Network).Dial(address)
	}
	return net.Dial("tcp", address)
}

// timeLimit returns limit in virtual time, and hangGuard in real time.
func timeLimit(t testing.TB, limit time.Duration) time.Duration {
	if _, ok := networks.Load(t); ok {
		return limit
	}
	return hangGuard
}

// elapsed returns how long f takes.
func elapsed(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}
