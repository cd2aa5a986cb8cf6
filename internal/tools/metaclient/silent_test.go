package metaclient

import (
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// memory is a network in memory. Inside a synctest bubble, timeouts then only expire when nothing else can happen, however busy the machine is.
type memory struct {
	mu        sync.Mutex // guards listeners
	listeners []*listener
}

type listener struct {
	port  int
	conns chan net.Conn
	once  sync.Once
	done  chan struct{}
}

func (m *memory) listen(string, string) (net.Listener, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := &listener{port: 1 + len(m.listeners), conns: make(chan net.Conn), done: make(chan struct{})}
	m.listeners = append(m.listeners, l)
	return l, nil
}

func (m *memory) dial(ctx context.Context, _, address string) (net.Conn, error) {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	n, err := strconv.Atoi(port)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	l := m.listeners[n-1]
	m.mu.Unlock()
	here, there := net.Pipe()
	select {
	case l.conns <- there:
		return here, nil
	case <-l.done:
		return nil, errors.New("connection refused")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error { l.once.Do(func() { close(l.done) }); return nil }

func (l *listener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: l.port} }

// silent returns a listener that accepts connections and never answers.
func (m *memory) silent(t *testing.T) net.Listener {
	l, _ := m.listen("", "")
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() { _, _ = io.Copy(io.Discard, c) }() // until the client closes the connection
		}
	}()
	return l
}

// silentCluster returns a cluster whose broker 0 accepts connections and never answers, the address of that broker, and a function that opens
// clients of the cluster.
func silentCluster(t *testing.T) (cl *kfake.Cluster, silent string, open func(bootstrap ...string) *Client) {
	t.Helper()
	network := &memory{}
	cl, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(3, "orders"), kfake.ListenFn(network.listen))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	l := network.silent(t)
	cl.ControlKey(int16(kmsg.Metadata), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := kreq.ResponseKind().(*kmsg.MetadataResponse)
		resp.ControllerID = 1
		for i, a := range append([]string{l.Addr().String()}, cl.ListenAddrs()[1:]...) {
			b := kmsg.NewMetadataResponseBroker()
			host, port, _ := net.SplitHostPort(a)
			n, _ := strconv.Atoi(port)
			b.NodeID, b.Host, b.Port = int32(i), host, int32(n)
			resp.Brokers = append(resp.Brokers, b)
		}
		return resp, nil, true
	})
	return cl, l.Addr().String(), func(bootstrap ...string) *Client {
		c, err := OpenTarget("chronikctl", Target{Bootstrap: bootstrap, Dial: network.dial})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
}

// TestStatusIsNotHeldUpByASilentBroker checks that a silent broker delays a status by at most NodeProbeTimeout.
func TestStatusIsNotHeldUpByASilentBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, silent, open := silentCluster(t)
		for _, bootstrap := range [][]string{{silent, cl.ListenAddrs()[1]}, cl.ListenAddrs()[1:2]} {
			for range 2 { // the order in which brokers are asked is random
				c := open(bootstrap...)
				begin := time.Now()
				s, err := c.Status(t.Context())
				took := time.Since(begin)
				c.Close()
				if err != nil {
					t.Fatalf("bootstrap %v: %v", bootstrap, err)
				}
				if s.Nodes[0].State != health.Unreachable || s.Nodes[1].State != health.Up {
					t.Fatalf("bootstrap %v: node 0 is %s, node 1 %s: %s", bootstrap, s.Nodes[0].State, s.Nodes[1].State, s.Nodes[1].Error)
				}
				if took > NodeProbeTimeout+2*hedgeAfter {
					t.Errorf("bootstrap %v: it took %s", bootstrap, took)
				}
			}
		}
	})
}

// TestLogDirsWithASilentBroker checks that a silent broker neither uses up the timeout of a command, nor hides the responses of the others.
func TestLogDirsWithASilentBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, _, open := silentCluster(t)
		c := open(cl.ListenAddrs()[1])
		defer c.Close()
		begin := time.Now()
		dirs := c.LogDirs(t.Context(), nil)
		_, first := dirs[1]
		if took := time.Since(begin); len(dirs) != 2 || !first || took > NodeProbeTimeout {
			t.Errorf("%+v after %s", dirs, took)
		}
	})
}

// TestStatusWithASilentCoordinator checks that a silent coordinator of a long transaction delays a status by at most NodeProbeTimeout.
func TestStatusWithASilentCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, _, open := silentCluster(t)
		cl.ControlKey(int16(kmsg.ListTransactions), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
			cl.KeepControl()
			resp := kreq.ResponseKind().(*kmsg.ListTransactionsResponse)
			state := kmsg.NewListTransactionsResponseTransactionState()
			state.TransactionalID, state.TransactionState = "orders", "Ongoing"
			resp.TransactionStates = append(resp.TransactionStates, state)
			return resp, nil, true
		})
		var asked atomic.Bool
		cl.ControlKey(int16(kmsg.FindCoordinator), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
			cl.KeepControl()
			asked.Store(true)
			resp := kreq.ResponseKind().(*kmsg.FindCoordinatorResponse)
			coordinator := kmsg.NewFindCoordinatorResponseCoordinator()
			coordinator.Key, coordinator.NodeID, coordinator.Host, coordinator.Port = "orders", 0, "127.0.0.1", 4
			resp.Coordinators = append(resp.Coordinators, coordinator)
			return resp, nil, true
		})
		c := open(cl.ListenAddrs()[1])
		defer c.Close()
		begin := time.Now()
		s, err := c.Status(t.Context())
		if took := time.Since(begin); err != nil || !asked.Load() || took > NodeProbeTimeout+2*hedgeAfter {
			t.Errorf("%+v, %v, asked for the coordinator: %v, after %s", s, err, asked.Load(), took)
		}
	})
}

// TestExtentsOfASilentLeader checks that a silent leader only affects its own partitions, and does not use up the whole timeout.
func TestExtentsOfASilentLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, _, open := silentCluster(t)
		c := open(cl.ListenAddrs()[1:]...)
		defer c.Close()
		if _, err := c.Status(t.Context()); err != nil { // records the addresses of the nodes
			t.Fatal(err)
		}
		for p := range int32(2) {
			if err := cl.MoveTopicPartition("orders", p, 1); err != nil {
				t.Fatal(err)
			}
		}
		begin := time.Now()
		got, err := c.Extents(t.Context(), []health.Partition{{Topic: "orders", Partition: 0, Leader: 1}, {Topic: "orders", Partition: 1, Leader: 1},
			{Topic: "orders", Partition: 2, Leader: 0}, {Topic: "orders", Partition: 3, Leader: -1}})
		if took := time.Since(begin); took > NodeProbeTimeout {
			t.Errorf("it took %s", took)
		}
		if err == nil || len(got["orders"]) != 2 || got["orders"][0] != (Extent{}) || cli.ExitCode(err) != cli.ExitUnreachable {
			t.Errorf("%v, %v", got, err)
		}
	})
}

// TestStatusWithinABound checks that the timeout of the first step applies when no broker responds.
func TestStatusWithinABound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, silent, open := silentCluster(t)
		c := open(silent)
		defer c.Close()
		begin := time.Now()
		_, err := c.StatusWithin(t.Context(), 300*time.Millisecond)
		if took := time.Since(begin); cli.ExitCode(err) != cli.ExitUnreachable || took != 300*time.Millisecond {
			t.Errorf("%v after %s", err, took)
		}
	})
}
