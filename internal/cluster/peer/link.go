package peer

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
)

const (
	dialTimeout = 2 * time.Second
	backoffMin  = 20 * time.Millisecond
	backoffMax  = time.Second
	// stableAfter is how long a connection must last for the next dial to follow without delay.
	stableAfter = time.Second
)

// link maintains this node's own control connection to one other node.
type link struct {
	m      *Mesh
	node   int32
	conn   atomic.Pointer[conn]
	trying atomic.Pointer[attempt]
	wake   chan struct{} // bound 1
	quit   chan struct{}
	closed sync.Once
}

// attempt is a dial in progress.
type attempt struct {
	cancel func()
	others []string // the node's addresses besides the one that is dialed
}

func newLink(m *Mesh, node int32) *link {
	return &link{m: m, node: node, wake: make(chan struct{}, 1), quit: make(chan struct{})}
}

// poke skips the remaining wait before the next dial.
func (l *link) poke() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// redirect ends a dial in progress if the node has announced another one of its addresses. An address that the node has left may stay silent
// until the dial times out.
func (l *link) redirect(announced string) {
	if a := l.trying.Load(); a != nil && slices.Contains(a.others, announced) {
		a.cancel()
	}
}

func (l *link) stop() {
	l.closed.Do(func() { close(l.quit) })
	if c := l.conn.Load(); c != nil {
		c.close(ErrClosed)
	}
}

func (l *link) run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-l.quit:
			cancel()
		case <-ctx.Done():
		}
	}()
	backoff := time.Duration(0)
	for ctx.Err() == nil {
		began := time.Now()
		connected := l.once(ctx)
		if connected && time.Since(began) > stableAfter {
			backoff = 0
			continue
		}
		backoff = min(max(2*backoff, backoffMin), backoffMax)
		wait := time.NewTimer(backoff/2 + rand.N(backoff/2))
		select {
		case <-l.wake:
			if !connected { // after a short-lived connection keep the backoff, to avoid a tight loop
				backoff = 0
			}
			_ = pause.For(ctx, backoffMin/4)
		case <-wait.C:
		case <-ctx.Done():
		}
		wait.Stop()
	}
}

// once dials the node and serves the connection until it ends. It reports whether a handshake succeeded.
func (l *link) once(ctx context.Context) (connected bool) {
	all := l.m.addresses(l.node)
	for i := range all {
		if l.try(ctx, all, i) {
			return true
		}
	}
	return false
}

// try is once for the i-th of the node's addresses. The first one decides the node's status, unless the node itself answers at another.
func (l *link) try(ctx context.Context, all []string, i int) (connected bool) {
	gen := l.m.gen.Load()
	dialing, cancel := context.WithCancel(ctx)
	defer cancel()
	l.trying.Store(&attempt{cancel: cancel, others: slices.Delete(slices.Clone(all), i, i+1)})
	nc, err := l.m.o.Dial(dialing, all[i])
	if err != nil {
		if i == 0 && dialing.Err() == nil {
			l.m.unreachable(l.node, err, l.m.refusedWhereReached(dialing, l.node, err))
		}
		return false
	}
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	defer stop()
	own, other, err := l.m.dialHandshake(nc, all[i], l.node, ClassControl)
	itself := other != nil && other.Member.NodeID == l.node
	if itself {
		l.m.answeredAt(l.node, all[i])
	}
	if err != nil {
		_ = nc.Close()
		var r *Refusal
		switch {
		case i > 0 && !itself:
		case asRefusal(err, &r):
			l.m.refused(l.node, true, r)
		default:
			l.m.unreachable(l.node, err, false)
		}
		return false
	}
	c := newConn(l.m, nc, own, other, true)
	l.m.reachedAt(l.node, place{nonce: other.Nonce, address: all[i], socket: nc.RemoteAddr().String()})
	l.conn.Store(c)
	if l.m.gen.Load() != gen || ctx.Err() != nil {
		l.conn.Store(nil)
		c.close(errRenewed)
		return false
	}
	l.m.connected(c)
	err = c.serve(ctx)
	l.conn.Store(nil)
	l.m.disconnected(c, err)
	return true
}

// refusedDial reports whether the other machine refused the connection, so that no process listens on the port.
func refusedDial(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) }

// tune sets keep-alives, which detect dead machines on idle connections.
func tune(nc net.Conn) {
	if t, ok := nc.(interface{ NetConn() net.Conn }); ok { // TLS
		nc = t.NetConn()
	}
	if t, ok := nc.(*net.TCPConn); ok {
		_ = t.SetKeepAlivePeriod(5 * time.Second) // best effort
	}
}
