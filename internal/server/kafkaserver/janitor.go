package kafkaserver

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/server/transport"
)

// janitor updates the coarse clock, reclaims memory for waiters, and closes connections that are idle or whose disconnect the reader has
// not detected. One pass per second over all connections costs less than a timer per request.
func (s *Server) janitor(ctx context.Context) {
	t := pause.NewTicker(clockPeriod)
	defer t.Stop()
	var conns []*conn
	users := s.image()
	for n := 1; ; n++ {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		s.now.Store(time.Now().UnixNano())
		users = s.endOldLogins(users)
		if n%int(janitorPeriod/clockPeriod) == 0 {
			conns = s.connections(conns)
			now := time.Now()
			for _, c := range conns {
				c.inspect(s.now.Load())
				c.meter.Flush(now)
			}
			s.clients.Advance(now)
			clear(conns)
			s.shared.Trim()
			s.sessions.expire()
		}
		conns = s.reclaim(conns)
		if n%int(10*janitorPeriod/clockPeriod) == 0 {
			trimBuffers()
		}
	}
}

// connections returns all connections. It reuses list.
func (s *Server) connections(list []*conn) []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	list = list[:0]
	for c := range s.conns {
		list = append(list, c)
	}
	return list
}

// inspect checks one connection for the janitor.
func (c *conn) inspect(now int64) {
	if c.login.pending() && now-c.began > int64(loginTimeout) {
		c.end(errNoLogin)
		return
	}
	if t, ok := c.nc.(*transport.Encrypted); ok && c.s.deps.Certs != nil {
		if client := t.Client(); client != nil {
			if err := c.s.deps.Certs.CheckClient(client); err != nil {
				c.end(err)
				return
			}
		}
	}
	if c.admitting.Load() {
		return // with acks=0 the client may have hung up, and its batches must still be appended
	}
	quiet := now - c.lastProgress(now)
	if quiet < int64(janitorPeriod) {
		return
	}
	if c.busy() {
		c.lastBusy.Store(now)
	}
	// The connection is quiet: check once for an end of stream that arrived together with the last data. While a handler blocks, nothing is
	// read, so check each time: a handler need not wait for a client that has disconnected.
	if serving := c.serving.Load(); serving || !c.peeked.Swap(true) {
		if c.peerGone() {
			c.end(errPeerGone)
			return
		}
	}
	if quiet > int64(keepBuffer) {
		c.yield()
	}
	// A client that does not read counts as idle; one that waits for its response does not.
	if quiet > int64(c.s.limits.IdleTimeout) && !c.serving.Load() && (c.out.outstanding() == 0 || c.out.blocked.Load() != 0) {
		c.end(errIdle)
	}
}

// peerGone reports whether the peer has closed or reset the connection and all its data has been read.
func (c *conn) peerGone() bool {
	n, err := c.nc.Peek()
	return err == nil && n == 0 || err == syscall.ECONNRESET || errors.Is(err, net.ErrClosed)
}
