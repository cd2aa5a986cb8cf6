package kafkaserver

// evictable is how long a connection must have been idle before it may be closed to make room for a new one.
const evictable = 10 * janitorPeriod

// makeRoom closes the connection that has been idle for longest if the limit of connections is reached, and waits until it is closed. It
// does nothing if the new connection would be refused anyway, or if no connection is idle. The caller holds admission.
func (s *Server) makeRoom(host string) {
	s.mu.Lock()
	full := !s.closed && len(s.conns) >= s.limits.MaxConnections && s.perIP[host] < s.limits.MaxPerIP
	s.mu.Unlock()
	now := s.now.Load()
	if !full || s.noneIdle == now { // search once per tick of the clock, however many clients connect
		return
	}
	c := s.longestIdle(now)
	if c == nil {
		s.noneIdle = now
		return
	}
	s.stats.evicted.Add(1)
	s.mu.Lock()
	if !s.evicting {
		s.evicting = true
		s.log.Warn("too many connections: closing idle ones", "connections", len(s.conns))
	}
	s.mu.Unlock()
	c.end(errEvicted)
	<-c.gone
}

// longestIdle returns the connection that has been idle for longest, or nil if none is evictable.
func (s *Server) longestIdle(now int64) *conn {
	var longest *conn
	since := now - int64(evictable)
	for _, c := range s.connections(nil) {
		if at := max(c.lastActive.Load(), c.lastBusy.Load()); at > since || c.busy() {
			continue
		} else if n, _ := c.nc.Peek(); n <= 0 { // else a request has arrived
			longest, since = c, at
		}
	}
	return longest
}

// busy reports whether the connection is reading, serving or answering a request.
func (c *conn) busy() bool {
	return c.serving.Load() || c.waiting.Load() || c.frameSince.Load() != 0 || c.out.outstanding() > 0
}
