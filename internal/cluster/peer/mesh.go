package peer

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/security/handshake"
)

// Options configures New.
type Options struct {
	// Listener is the listener of the wal port. Run closes it.
	Listener net.Listener
	// Hello returns the current identity of this process. It must not block. After it changes, call Renew.
	Hello func() Hello
	// Addr returns the address of a node's wal port, or "" if it is not known yet.
	Addr func(nodeID int32) string
	// Configured returns the address that the operator has given for a node's wal port, or "". It is tried if the node is not at Addr. It
	// may be nil.
	Configured func(nodeID int32) string
	// Admit reports whether a process of the same cluster may communicate with this one: it returns nil or a *Refusal. Both sides call it
	// in every handshake, after cluster and genesis have matched. If Admit is nil, all processes are admitted.
	Admit  func(h *Hello) error
	Logger *slog.Logger

	// Dial connects to the wal port at an address. By default the connection is not encrypted.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// maxInbound bounds the number of nodes with connections to this one.
const maxInbound = 256

// Mesh is this node's side of all connections on wal ports.
type Mesh struct {
	o   Options
	gen atomic.Uint64 // incremented by Renew, which invalidates handshakes in progress

	superseded atomic.Bool   // see Hello.Superseded
	calls      atomic.Uint64 // request ids
	methods    sync.Map      // Method -> CallHandler
	casts      sync.Map      // FrameType -> CastHandler
	streams    sync.Map      // Class -> StreamHandler
	watchers   []func(Event)
	events     chan Event
	lost       atomic.Int64 // events dropped because the channel was full

	mu      sync.Mutex // guards the rest
	ctx     context.Context
	peers   []int32 // see SetPeers
	links   map[int32]*link
	inbound map[int32]*conn // the newest control connection of each node
	nodes   map[int32]*nodeState
	bulk    map[net.Conn]struct{}
	wg      sync.WaitGroup
}

// New returns a mesh. Handlers may be registered at any time, watchers only before Run.
func New(o Options) *Mesh {
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Configured == nil {
		o.Configured = func(int32) string { return "" }
	}
	if o.Dial == nil {
		o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", address)
		}
	}
	return &Mesh{
		o: o, events: make(chan Event, maxEvents), links: map[int32]*link{}, inbound: map[int32]*conn{},
		nodes: map[int32]*nodeState{}, bulk: map[net.Conn]struct{}{},
	}
}

// Run accepts connections and maintains its own until ctx is done. It returns after all its goroutines have ended.
func (m *Mesh) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	m.mu.Lock()
	m.ctx = ctx
	for _, l := range m.links {
		m.start(l)
	}
	m.wg.Go(func() { m.watch(ctx) })
	m.mu.Unlock()
	stop := context.AfterFunc(ctx, func() {
		_ = m.o.Listener.Close()
		m.closeAll()
	})
	defer stop()
	err := m.accept(ctx)
	cancel()
	_ = m.o.Listener.Close()
	m.closeAll()
	m.wg.Wait()
	return err
}

// SetPeers sets the nodes to which this node maintains a control connection. It also maintains one to each other member of the cluster for
// as long as that member is connected to this node. Otherwise a node that is new or was away could not answer a controller that has joined
// since, and would never receive the metadata that names it. A process that waits to join answers members in the same way.
func (m *Mesh) SetPeers(nodes []int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.peers = slices.Clone(nodes)
	for id := range m.links {
		m.adjustLink(id)
	}
	for _, id := range nodes {
		m.adjustLink(id)
	}
}

// adjustLink starts or stops the link to a node, depending on whether it is needed. m.mu must be held.
func (m *Mesh) adjustLink(id int32) {
	in := m.inbound[id]
	needed := slices.Contains(m.peers, id) || in != nil && !in.peer.Founding
	switch l := m.links[id]; {
	case needed && l == nil:
		m.links[id] = newLink(m, id)
		if m.ctx != nil {
			m.start(m.links[id])
		}
	case !needed && l != nil:
		l.stop()
		delete(m.links, id)
	}
}

// start runs a link. m.mu must be held.
func (m *Mesh) start(l *link) {
	if m.ctx.Err() == nil {
		m.wg.Go(func() { l.run(m.ctx) })
	}
}

// Renew closes all connections, so that the next handshakes use the new identity of this process.
func (m *Mesh) Renew() {
	m.gen.Add(1)
	m.closeAll()
}

// HangUp closes the control connections to the processes of a member, except the process with the nonce keep (0 for none). Call it when
// Admit starts to refuse them: a process learns the reason only in a new handshake. A connection whose handshake is still in progress may
// survive.
func (m *Mesh) HangUp(member Member, keep uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	end := func(c *conn) {
		if c != nil && c.peer.Member == member && c.peer.Nonce != keep {
			c.close(errRenewed)
		}
	}
	end(m.inbound[member.NodeID])
	if l := m.links[member.NodeID]; l != nil {
		end(l.conn.Load())
	}
}

func (m *Mesh) closeAll() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.inbound {
		c.close(errRenewed)
	}
	for _, l := range m.links {
		if c := l.conn.Load(); c != nil {
			c.close(errRenewed)
		}
		l.poke()
	}
	for c := range m.bulk {
		_ = c.Close()
	}
}

// Probe dials a node immediately if it is not connected, which updates its status.
func (m *Mesh) Probe(node int32) {
	if l := m.link(node); l != nil {
		l.poke()
	}
}

func (m *Mesh) link(node int32) *link {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.links[node]
}

// accept accepts connections until the listener is closed.
func (m *Mesh) accept(ctx context.Context) error {
	handshakes := handshake.NewLimiter(maxHandshakes)
	for {
		nc, err := m.o.Listener.Accept()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				_ = nc.Close()
			}
			return nil
		case errors.Is(err, net.ErrClosed):
			return err
		case err != nil: // most likely out of file descriptors
			time.Sleep(10 * time.Millisecond)
			continue
		}
		release := handshakes.Begin(nc)
		m.wg.Go(func() { m.serveInbound(ctx, nc, release) })
	}
}

// serveInbound answers the handshake of an inbound connection and serves it until it ends.
func (m *Mesh) serveInbound(ctx context.Context, nc net.Conn, release func()) {
	gen := m.gen.Load()
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	defer stop()
	own, other, class, err := m.answer(nc)
	release()
	if err != nil {
		_ = nc.Close()
		var r *Refusal
		if asRefusal(err, &r) && other != nil && r.Code != RefusedSuperseded { // the latter says nothing about the current process
			m.refused(other.Member.NodeID, false, r)
		}
		return
	}
	if class == ClassInspect {
		_ = nc.Close()
		return
	}
	if class != ClassControl {
		m.serveStream(ctx, nc, class, own, other)
		return
	}
	c := newConn(m, nc, own, other, false)
	if !m.enter(c, gen) {
		_ = nc.Close()
		return
	}
	m.connected(c)
	err = c.serve(ctx)
	m.leave(c, err)
}

// enter registers an inbound control connection as the node's current one. It returns false if the connection must be closed.
func (m *Mesh) enter(c *conn, gen uint64) bool {
	id := c.peer.Member.NodeID
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.inbound[id]
	if m.gen.Load() != gen || m.ctx.Err() != nil || old == nil && len(m.inbound) >= maxInbound {
		return false
	}
	m.inbound[id] = c
	if old != nil {
		old.close(errReplaced)
	}
	if l := m.links[id]; l != nil {
		if out := l.conn.Load(); out != nil && out.peer.Nonce != c.peer.Nonce && out.peer.Boot < c.peer.Boot {
			out.close(errReplaced) // it belongs to a process that has ended
		}
		l.redirect(c.peer.Address)
		l.poke() // the node is up, so dial now
	}
	m.adjustLink(id)
	return true
}

func (m *Mesh) leave(c *conn, err error) {
	id := c.peer.Member.NodeID
	m.mu.Lock()
	current := m.inbound[id] == c
	if current {
		delete(m.inbound, id)
		m.adjustLink(id)
	}
	l := m.links[id]
	m.mu.Unlock()
	if !current {
		return
	}
	m.disconnected(c, err)
	if l != nil {
		l.poke()
	}
}
