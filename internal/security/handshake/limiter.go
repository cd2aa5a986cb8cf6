package handshake

import (
	"net"
	"slices"
	"sync"
)

// share is how many concurrent handshakes are normal for one address: a node opens several connections at once.
const share = 4

// Limiter tracks the handshakes of one port.
type Limiter struct {
	limit   int
	mu      sync.Mutex // guards the rest
	pending []*attempt // oldest first
	perHost map[string]int
}

// attempt is a handshake in progress.
type attempt struct {
	conn  net.Conn
	host  string
	spoke bool // caches received
	done  chan struct{}
}

// NewLimiter returns a Limiter for a positive number of concurrent handshakes.
func NewLimiter(limit int) *Limiter {
	return &Limiter{limit: limit, perHost: map[string]int{}}
}

// Begin registers the handshake of a new connection. At the limit, it closes another connection
// and waits for that handshake to end. The caller calls done once, after success or failure.
func (l *Limiter) Begin(conn net.Conn) (done func()) {
	a := &attempt{conn: conn, done: make(chan struct{})}
	a.host, _, _ = net.SplitHostPort(conn.RemoteAddr().String()) // empty for a pipe
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.pending) >= l.limit {
		v := l.victim()
		_ = v.conn.Close() // under mu, so that it is still pending
		l.mu.Unlock()
		<-v.done
		l.mu.Lock()
	}
	l.pending = append(l.pending, a)
	l.perHost[a.host]++
	return func() { l.end(a) }
}

func (l *Limiter) end(a *attempt) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending = slices.DeleteFunc(l.pending, func(other *attempt) bool { return other == a })
	if l.perHost[a.host]--; l.perHost[a.host] == 0 {
		delete(l.perHost, a.host)
	}
	close(a.done)
}

// victim returns the oldest silent connection, or else the oldest one. If addresses exceed their
// share, only the busiest ones are considered. The caller holds mu.
func (l *Limiter) victim() (oldest *attempt) {
	most := 0
	for _, n := range l.perHost {
		most = max(most, n)
	}
	for _, a := range l.pending {
		if most > share && l.perHost[a.host] < most {
			continue
		}
		if a.spoke = a.spoke || received(a.conn); !a.spoke {
			return a
		}
		if oldest == nil {
			oldest = a
		}
	}
	return oldest
}
