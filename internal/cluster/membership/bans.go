package membership

import (
	"net"
	"sync"
)

// bans holds the banned servers and the open connections to all servers. Banned servers stay in Raft's configuration, where they count as
// voters that are down.
type bans struct {
	mu   sync.Mutex // guards the rest
	ids  map[string]struct{}
	open map[*watched]struct{}
	// closed is set by closeAll: new connections are refused.
	closed bool
}

// watched is a connection to a server.
type watched struct {
	net.Conn
	bans *bans
	id   string
}

func newBans() *bans { return &bans{ids: map[string]struct{}{}, open: map[*watched]struct{}{}} }

func (b *bans) has(id string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, ok := b.ids[id]
	return ok
}

// watch returns conn wrapped so that a ban of the server closes it, or nil if the server is already banned or this node stops.
func (b *bans) watch(id string, conn net.Conn) net.Conn {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, ok := b.ids[id]; ok || b.closed {
		return nil
	}
	w := &watched{Conn: conn, bans: b, id: id}
	b.open[w] = struct{}{}
	return w
}

// Close closes the connection.
func (w *watched) Close() error {
	w.bans.mu.Lock()
	delete(w.bans.open, w)
	w.bans.mu.Unlock()
	return w.Conn.Close()
}

func (b *bans) add(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ids[id] = struct{}{}
	for w := range b.open {
		if w.id == id {
			_ = w.Conn.Close()
		}
	}
}

// closeAll closes all connections and refuses new ones.
func (b *bans) closeAll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	for w := range b.open {
		_ = w.Conn.Close()
	}
}

// Ban closes the connections to a member and refuses new ones until this process ends, so that its votes and heartbeats are ignored. A
// member that the metadata log ignores must not lead here either: it could not do anything, and would keep others from leading.
func (m *Membership) Ban(member Member) { m.o.bans.add(string(member.serverID())) }
