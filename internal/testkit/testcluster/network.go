package testcluster

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/poll"
)

// Port identifies one of a node's ports for other nodes.
type Port int

// The ports of a node.
const (
	WALPort Port = iota
	RaftPort
	ports
)

const (
	chunkBytes = 64 << 10
	inFlight   = 64 // chunks that one direction of a connection buffers while it is delayed or cut
	dialWithin = 5 * time.Second
)

// Network is the network between the nodes of a cluster. A proxy in front of each port for other nodes identifies the dialing node by its
// process. A direction that is cut delivers nothing, not even the end of a connection, until it is healed. Then it delivers everything, as
// TCP does.
//
// It is safe for concurrent use.
type Network struct {
	pids func() []int

	mu     sync.Mutex // guards the fields below
	nodes  []*proxied
	links  map[route]link
	change chan struct{} // closed when links change
	conns  map[*conn]struct{}
	closed bool
	wg     sync.WaitGroup
}

// proxied contains the addresses of one node's two ports and the proxy's listeners.
type proxied struct {
	front, back [ports]string
	listeners   [ports]net.Listener // nil while the process is not running
}

// route is one direction between two nodes, which are numbered from 0.
type route struct {
	from, to int
	port     Port
}

type link struct {
	cut   bool
	wall  bool // a firewall stops the connections that from dials, in both directions
	delay time.Duration
}

// conn is a connection through the proxy.
type conn struct {
	dialer, target int
	port           Port
	front, back    *net.TCPConn // to the dialing node and to the target; back is nil until it is connected
	gone           chan struct{}
	once           sync.Once
	deaf           chan struct{} // closed when received data is discarded (half-open)
}

func newNetwork(pids func() []int) *Network {
	return &Network{pids: pids, links: map[route]link{}, change: make(chan struct{}), conns: map[*conn]struct{}{}}
}

func (n *Network) add(t testing.TB, front, back [2]string) (node int) {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.nodes = append(n.nodes, &proxied{front: front, back: back})
	return len(n.nodes) - 1
}

// move gives a node other addresses from its next start on.
func (n *Network) move(node int, front [2]string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.nodes[node].front = front
}

// up opens the listeners of a node that is about to start.
func (n *Network) up(t testing.TB, node int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.nodes[node]
	for port := range ports {
		if p.listeners[port] != nil || n.closed {
			continue
		}
		var l net.Listener
		// A child process holds the previous listener between fork and exec.
		err := poll.Within(context.Background(), 2*time.Second, func() (err error) { l, err = net.Listen("tcp", p.front[port]); return err })
		if err != nil {
			t.Errorf("proxy of node %d: %v", node+1, err)
			return
		}
		p.listeners[port] = l
		n.wg.Go(func() { n.accept(l, node, port) })
	}
}

// downed closes the listeners of a node, so that dials are refused.
func (n *Network) downed(node int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for port, l := range n.nodes[node].listeners {
		if l != nil {
			_ = l.Close() // an error does not matter, since the listener is not used again
			n.nodes[node].listeners[port] = nil
		}
	}
}

// Close closes all listeners and connections.
func (n *Network) Close() {
	n.mu.Lock()
	n.closed = true
	nodes := len(n.nodes)
	n.mu.Unlock()
	for node := range nodes {
		n.downed(node)
	}
	n.mu.Lock()
	for c := range n.conns {
		c.reset()
	}
	n.mu.Unlock()
	n.wg.Wait()
}

// Cut stops all data from one node to another on the given ports, or on both if none is given. The other direction still works.
func (n *Network) Cut(from, to int, some ...Port) {
	n.set(from, to, some, func(l *link) { l.cut = true })
}

// Firewall stops the connections that one node opens to the ports of another. Those that the other node opens still work in both
// directions.
func (n *Network) Firewall(from, to int) {
	n.set(from, to, nil, func(l *link) { l.wall = true })
}

// Delay delays all data from one node to another; 0 ends the delay.
func (n *Network) Delay(from, to int, by time.Duration) {
	n.set(from, to, nil, func(l *link) { l.delay = by })
}

// Heal removes all cuts, firewalls and delays.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.links)
	n.changed()
}

func (n *Network) set(from, to int, some []Port, fn func(*link)) {
	if len(some) == 0 {
		some = []Port{WALPort, RaftPort}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, port := range some {
		r := route{from, to, port}
		l := n.links[r]
		fn(&l)
		n.links[r] = l
	}
	n.changed()
}

// linkOf returns the state of one direction of a connection. The caller holds mu.
func (n *Network) linkOf(c *conn, r route) link {
	l := n.links[r]
	l.cut = l.cut || n.links[route{c.dialer, c.target, c.port}].wall
	return l
}

func (n *Network) changed() {
	close(n.change)
	n.change = make(chan struct{})
}

// Reset resets all connections between two nodes and returns their number.
func (n *Network) Reset(a, b int) int { return n.each(between(a, b), (*conn).reset) }

// HalfOpen resets all connections between two nodes at b's end only, and returns their number. What a sends is lost, and a receives
// nothing.
func (n *Network) HalfOpen(a, b int) int {
	return n.each(between(a, b), func(c *conn) {
		if c.back == nil {
			c.reset()
			return
		}
		close(c.deaf)
		lost := c.back
		if c.target == a {
			lost = c.front
		}
		hardClose(lost)
	})
}

func between(a, b int) func(*conn) bool {
	return func(c *conn) bool { return c.dialer == a && c.target == b || c.dialer == b && c.target == a }
}

func (n *Network) each(which func(*conn) bool, do func(*conn)) (count int) {
	n.mu.Lock()
	var some []*conn
	for c := range n.conns {
		if which(c) && !closed(c.deaf) && !closed(c.gone) {
			some = append(some, c)
		}
	}
	n.mu.Unlock()
	for _, c := range some {
		do(c)
	}
	return len(some)
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func hardClose(c *net.TCPConn) {
	_ = c.SetLinger(0) // it may be closed already
	_ = c.Close()
}

// reset closes both ends of a connection with a TCP reset.
func (c *conn) reset() {
	c.once.Do(func() { close(c.gone) })
	hardClose(c.front)
	if c.back != nil {
		hardClose(c.back)
	}
}

func (n *Network) accept(l net.Listener, node int, port Port) {
	for {
		front, err := l.Accept()
		if err != nil {
			return
		}
		n.wg.Go(func() { n.serve(front.(*net.TCPConn), node, port) })
	}
}

// serve forwards one connection. While a direction is cut, it does not connect to the target.
func (n *Network) serve(front *net.TCPConn, node int, port Port) {
	c := &conn{dialer: n.dialer(front), target: node, port: port, front: front, gone: make(chan struct{}), deaf: make(chan struct{})}
	if !n.passes(c, c.dialer, node) || !n.passes(c, node, c.dialer) {
		hardClose(front)
		return
	}
	n.mu.Lock()
	address := n.nodes[node].back[port]
	n.mu.Unlock()
	back, err := net.DialTimeout("tcp", address, dialWithin)
	if err != nil {
		hardClose(front)
		return
	}
	c.back = back.(*net.TCPConn)
	n.mu.Lock()
	closed := n.closed
	n.conns[c] = struct{}{}
	n.mu.Unlock()
	if closed {
		c.reset()
	}
	var both sync.WaitGroup
	both.Go(func() { n.forward(c, c.front, c.back, route{c.dialer, node, port}) })
	both.Go(func() { n.forward(c, c.back, c.front, route{node, c.dialer, port}) })
	both.Wait()
	c.reset()
	n.mu.Lock()
	delete(n.conns, c)
	n.mu.Unlock()
}

type chunk struct {
	b   []byte
	at  time.Time
	err error // set instead of b at the end of the stream
}

// forward copies one direction of a connection.
func (n *Network) forward(c *conn, from, to *net.TCPConn, r route) {
	flight := make(chan chunk, inFlight)
	go func() {
		defer close(flight)
		b := make([]byte, chunkBytes)
		for {
			k, err := from.Read(b)
			if k > 0 {
				flight <- chunk{b: bytes.Clone(b[:k]), at: time.Now()}
			}
			if err != nil {
				flight <- chunk{err: err, at: time.Now()}
				return
			}
		}
	}()
	defer func() {
		for range flight { // unblocks the reader
		}
	}()
	for k := range flight {
		if closed(c.deaf) {
			continue // discards the end of the stream, too
		}
		if !n.arrives(c, r, k.at) {
			_ = from.Close()
			return
		}
		if k.err != nil {
			if errors.Is(k.err, io.EOF) {
				_ = to.CloseWrite() // it may be closed already
				return
			}
			c.reset()
			return
		}
		if _, err := to.Write(k.b); err != nil && !closed(c.deaf) {
			c.reset()
			return
		}
	}
}

// arrives blocks until data sent at the given time reaches the other end. It returns false if the connection was closed first.
func (n *Network) arrives(c *conn, r route, sent time.Time) bool {
	for {
		n.mu.Lock()
		l, change := n.linkOf(c, r), n.change
		n.mu.Unlock()
		var late <-chan time.Time
		if !l.cut {
			left := l.delay - time.Since(sent)
			if l.delay == 0 || left <= 0 {
				return true
			}
			late = time.After(left)
		}
		select {
		case <-late:
			return true
		case <-change:
		case <-c.deaf:
			return true
		case <-c.gone:
			return false
		}
	}
}

// passes blocks while a direction is cut. It returns false if that outlasts a dial's timeout or the network is closed.
func (n *Network) passes(c *conn, from, to int) bool {
	wait := time.NewTimer(dialWithin)
	defer wait.Stop()
	for {
		n.mu.Lock()
		l, change, closed := n.linkOf(c, route{from, to, c.port}), n.change, n.closed
		n.mu.Unlock()
		if closed {
			return false
		}
		if !l.cut {
			return true
		}
		select {
		case <-change:
		case <-wait.C:
			return false
		}
	}
}
