package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"syscall"
	"time"
)

// EventKind is the type of an event.
type EventKind uint8

// The kinds of events.
const (
	Connected    EventKind = iota + 1 // a control connection completed the handshake
	Disconnected                      // a control connection ended; see Reason
	Refused                           // a dial failed because no process listens on the port
	Unreachable                       // a dial or handshake failed for another reason
	Incompatible                      // a handshake was refused; Err is a *Refusal
	OtherNonce                        // the node runs another process than before
)

func (k EventKind) String() string {
	names := [...]string{"", "connected", "disconnected", "refused", "unreachable", "incompatible", "other nonce"}
	if int(k) < len(names) {
		return names[k]
	}
	return fmt.Sprintf("event(%d)", uint8(k))
}

// Event is a change in the connections to a node. Watchers receive events in order, but may miss some if they are slow; Peers returns the
// current state.
type Event struct {
	Kind   EventKind
	Node   int32
	Out    bool  // concerns this node's own connection, not the other node's
	Hello  Hello // set for Connected, Disconnected and OtherNonce
	Reason string
	Err    error
}

// maxEvents bounds the events queued for watchers.
const maxEvents = 1024

// nodeState is the state kept for each node. Mesh.mu guards it.
type nodeState struct {
	hello     Hello // of the newest known process
	met       bool
	refused   bool // the last dial found no process listening, and there was no connection since
	refusedAt time.Time
	answered  string    // the address at which the node has last answered a handshake, even with a refusal
	reached   place     // where this node's last connection led
	ended     bool      // the port there has refused a connection since
	errs      [2]error  // of the last attempt in each direction; see way
	said      string    // last logged dial failure, which is not logged again
	refusals  [2]string // last logged refusal in each direction
	dials     int64
	connects  int64
	latest    [2]*conn // in each direction, open or closed
}

// way returns the index of a direction: 0 for connections that the other node dials, 1 for those that this node dials. One direction may be
// accepted while the other is refused, because an acceptor does not see that the dialer refuses it.
func way(out bool) int {
	if out {
		return 1
	}
	return 0
}

// PeerStatus is the state of the connections to a node.
type PeerStatus struct {
	Node int32
	// Address is that of this node's own connection, or without one the stored address.
	Address string
	// Out is set if this node's own control connection is up, In if the other node's is.
	Out, In bool
	// Hello is that of the newest known process. Its Nonce is 0 if there was none yet.
	Hello Hello
	// Refused is set if the last dial found no process listening on the port.
	Refused   bool
	RefusedAt time.Time
	// Ended is set if that also holds where the newest known process was reached. Any other port says nothing about this process (H2).
	Ended bool
	// HeardMs is the time of the last received frame in Unix milliseconds, 0 if there was none.
	HeardMs int64
	// LastHeardMs is HeardMs including connections that have closed.
	LastHeardMs int64
	Connects    int64
	QueueFrames int
	QueueBytes  int
	Err         error // of the last attempt, preferably this node's own; nil after a success
}

// Gone reports whether the last known process has certainly ended: both connections are down and no process listens on its port.
func (s *PeerStatus) Gone() bool { return !s.Out && !s.In && s.Refused && s.Ended }

// Watch registers a callback for events. Call it before Run.
func (m *Mesh) Watch(fn func(Event)) { m.watchers = append(m.watchers, fn) }

func (m *Mesh) watch(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-m.events:
			for _, fn := range m.watchers {
				fn(e)
			}
		}
	}
}

func (m *Mesh) emit(e Event) {
	select {
	case m.events <- e:
	default:
		m.lost.Add(1)
	}
}

// state returns the state of a node. Beyond maxInbound nodes it returns a temporary one. m.mu must be held.
func (m *Mesh) state(node int32) *nodeState {
	s := m.nodes[node]
	if s == nil {
		if len(m.nodes) >= maxInbound {
			return &nodeState{}
		}
		s = &nodeState{}
		m.nodes[node] = s
	}
	return s
}

// answeredAt records the address that is dialed first from now on.
func (m *Mesh) answeredAt(node int32, address string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state(node).answered = address
}

// reachedAt records where a process has completed a handshake.
func (m *Mesh) reachedAt(node int32, at place) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.state(node)
	s.reached, s.ended = at, false
}

func (m *Mesh) connected(c *conn) {
	id := c.peer.Member.NodeID
	m.mu.Lock()
	s := m.state(id)
	other := s.met && s.hello.Nonce != c.peer.Nonce
	if !s.met || s.hello.Member != c.peer.Member || s.hello.Boot <= c.peer.Boot {
		s.hello, s.met = c.peer, true
	}
	s.refused, s.ended, s.said = false, false, ""
	s.errs[way(c.out)], s.refusals[way(c.out)] = nil, ""
	s.connects++
	s.latest[way(c.out)] = c
	m.mu.Unlock()
	if other {
		m.emit(Event{Kind: OtherNonce, Node: id, Out: c.out, Hello: c.peer})
	}
	if c.out {
		m.o.Logger.Info("node connected", "node", id, "disk", c.peer.Member.DiskID, "boot", c.peer.Boot, "version", c.peer.Version)
	}
	m.emit(Event{Kind: Connected, Node: id, Out: c.out, Hello: c.peer})
}

func (m *Mesh) disconnected(c *conn, err error) {
	reason := reasonOf(err)
	if c.out {
		m.o.Logger.Info("node disconnected", "node", c.peer.Member.NodeID, "reason", reason, "error", err)
	}
	m.emit(Event{Kind: Disconnected, Node: c.peer.Member.NodeID, Out: c.out, Hello: c.peer, Reason: reason, Err: err})
}

func reasonOf(err error) string {
	switch {
	case errors.Is(err, errRenewed), errors.Is(err, errReplaced), errors.Is(err, ErrClosed):
		return "local"
	case errors.Is(err, os.ErrDeadlineExceeded):
		return "silence"
	case errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return "reset"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "eof"
	}
	return "error"
}

// unreachable records a failed dial. It is logged once until something changes. ended is the result of refusedWhereReached.
func (m *Mesh) unreachable(node int32, err error, ended bool) {
	kind, said := Unreachable, "unreachable"
	if refusedDial(err) {
		kind, said = Refused, "refused"
	}
	m.mu.Lock()
	s := m.state(node)
	s.dials++
	s.errs[way(true)], s.refused, s.ended = err, kind == Refused, ended
	if s.refused {
		s.refusedAt = time.Now()
	}
	news := s.said != said
	s.said = said
	m.mu.Unlock()
	if news && m.running() {
		m.o.Logger.Info("node not reachable", "node", node, "error", err)
	}
	m.emit(Event{Kind: kind, Node: node, Out: true, Err: err})
}

func (m *Mesh) running() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ctx != nil && m.ctx.Err() == nil
}

// refused records a refused handshake. It is logged once until something changes.
func (m *Mesh) refused(node int32, out bool, r *Refusal) {
	said := r.Error()
	m.mu.Lock()
	s := m.state(node)
	s.refused = false // a process listens on the port
	s.errs[way(out)] = r
	news := s.refusals[way(out)] != said
	s.refusals[way(out)] = said
	m.mu.Unlock()
	if news {
		level := slog.LevelWarn
		if r.Code == RefusedBoot || r.Code == RefusedSnapshot {
			level = slog.LevelError // this directory is never accepted
		}
		m.o.Logger.Log(context.Background(), level, "node refused", "node", node, "dialed", out, "error", r)
	}
	m.emit(Event{Kind: Incompatible, Node: node, Out: out, Err: r})
}

// Peers returns the state of all nodes that this one dials (see SetPeers), in the order of their ids.
func (m *Mesh) Peers() []PeerStatus {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make([]PeerStatus, 0, len(m.links))
	for id := range m.links {
		all = append(all, m.peer(id))
	}
	slices.SortFunc(all, func(a, b PeerStatus) int { return int(a.Node) - int(b.Node) })
	return all
}

// Peer returns the state of one node.
func (m *Mesh) Peer(node int32) PeerStatus {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.peer(node)
}

func (m *Mesh) peer(id int32) PeerStatus {
	p := PeerStatus{Node: id, Address: m.o.Addr(id)}
	s := m.nodes[id]
	if s != nil {
		p.Ended = s.ended && s.reached.nonce == s.hello.Nonce
		p.Hello, p.Refused, p.RefusedAt, p.Connects = s.hello, s.refused, s.refusedAt, s.connects
		if p.Err = s.errs[way(true)]; p.Err == nil {
			p.Err = s.errs[way(false)]
		}
		for _, c := range s.latest {
			if c != nil {
				p.LastHeardMs = max(p.LastHeardMs, c.heard.Load())
			}
		}
	}
	if l := m.links[id]; l != nil {
		if c := l.conn.Load(); c != nil {
			p.Out = true
			if s != nil {
				p.Address = s.reached.address
			}
			p.HeardMs = c.heard.Load()
			p.QueueFrames, p.QueueBytes = c.q.depth()
		}
	}
	if c := m.inbound[id]; c != nil {
		p.In = true
		p.HeardMs = max(p.HeardMs, c.heard.Load())
	}
	var r *Refusal
	if p.In && p.Out && asRefusal(p.Err, &r) && r.Code == RefusedNode {
		p.Err = nil // it was looking for another node, whose address this one has taken over
	}
	return p
}
