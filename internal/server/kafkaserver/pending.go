package kafkaserver

import (
	"errors"
	"slices"
	"time"
)

const (
	maxPendingPerHost = 1000
	// loginGrace is how long a client that has begun to authenticate keeps its place. Without it, clients that connect all at once could
	// displace each other so that none finishes.
	loginGrace = 2 * time.Second
)

var errDisplaced = errors.New("unauthenticated connection closed to make room for a new one")

// pendingConns are the connections that have not completed their TLS handshake or their SASL login. Anyone can open them, so at a limit they
// are closed in favor of new ones. Server.mu guards it.
type pendingConns struct {
	byHost map[string][]*conn // oldest first, never empty
	total  int
}

func (p *pendingConns) add(c *conn) {
	if p.byHost == nil {
		p.byHost = map[string][]*conn{}
	}
	c.pending = true
	p.byHost[c.host] = append(p.byHost[c.host], c)
	p.total++
}

// remove removes a connection if it is pending. Only the connection's goroutine may call it.
func (p *pendingConns) remove(c *conn) {
	if !c.pending {
		return
	}
	c.pending = false
	p.total--
	p.byHost[c.host] = slices.DeleteFunc(p.byHost[c.host], func(other *conn) bool { return other == c })
	if len(p.byHost[c.host]) == 0 {
		delete(p.byHost, c.host)
	}
}

func (p *pendingConns) full(host string) bool { return len(p.byHost[host]) >= maxPendingPerHost }

// busiest returns the connections of the address with the most pending connections. Ties go to the address with the oldest one.
func (p *pendingConns) busiest() (most []*conn) {
	for _, list := range p.byHost {
		if len(list) > len(most) || len(list) == len(most) && list[0].number < most[0].number {
			most = list
		}
	}
	return most
}

// stalest returns the oldest connection of a list that has sent nothing or has used up loginGrace, or nil.
func stalest(list []*conn, now int64) *conn {
	for _, c := range list {
		if !c.spoke.Load() || now-c.began > int64(loginGrace) {
			return c
		}
	}
	return nil
}

// displaceable returns the pending connection to close for a new one from host, or nil. The caller holds mu.
func (s *Server) displaceable(host string, authenticates bool) *conn {
	own := s.pending.byHost[host]
	switch {
	case s.closed || s.perIP[host] >= s.limits.MaxPerIP:
		return nil
	case authenticates && s.pending.full(host):
		return stalest(own, s.now.Load())
	case len(s.conns) < s.limits.MaxConnections:
		return nil
	case s.pending.total <= s.limits.MaxConnections/100: // ordinary logins on a full node, which closes idle connections instead
		return nil
	}
	most := s.pending.busiest()
	if len(most) > 2*len(own)+1 { // no grace for an address with far more than its share
		return most[0]
	}
	return stalest(most, s.now.Load())
}

// displacePending closes a pending connection if a new one from host needs its place, and waits until it is closed. The caller holds admission.
func (s *Server) displacePending(host string, authenticates bool) {
	s.mu.Lock()
	c := s.displaceable(host, authenticates)
	if c != nil {
		c.endWithin(0, errDisplaced) // under mu, so that it is still pending
	}
	s.mu.Unlock()
	if c != nil {
		<-c.gone
	}
}

// established records that a connection is no longer pending.
func (c *conn) established() {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	c.s.pending.remove(c)
}
