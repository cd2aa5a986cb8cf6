package kafkaserver

import (
	"cmp"
	"slices"
	"time"
)

// When a budget runs short, the janitor first reclaims shared records, and buffers that are retained for later requests or that wait for
// clients which do not read. If that is not enough, it closes connections whose clients make no progress. It starts with the address that
// holds the most memory, and within an address with the connections that have held the most for the longest time. Without a shortage, no
// client is disconnected before connections.max.idle.ms, however slow it is.

const (
	// stalledAfter is how long a client that holds memory may make no progress while others wait for memory.
	stalledAfter = 500 * time.Millisecond
	// blockedFor is how long a connection that holds memory may itself wait for more.
	blockedFor = 5 * time.Second
	// slowFrame is the rate, in bytes per second, below which a frame that has been arriving for slowFrameAfter counts as stalled.
	slowFrame      = 64 << 10
	slowFrameAfter = 2 * time.Second
)

// holder is a connection that may be closed to reclaim the memory it holds.
type holder struct {
	c     *conn
	bytes int64
	quiet int64 // milliseconds without progress
}

func (h *holder) waste() int64 { return h.bytes * h.quiet }

// reclaim frees memory in budgets with a shortage. Only the janitor calls it. conns is scratch space, which it returns for reuse.
func (s *Server) reclaim(conns []*conn) []*conn {
	if s.fetchBudget.shortage() > 0 {
		s.shared.Clear()
	}
	for _, b := range []*byteBudget{s.chunkBudget, s.frameBudget, s.largeBudget, s.fetchBudget, s.lanes.medium, s.lanes.large} {
		if missing := b.shortage(); missing > 0 {
			conns = s.connections(conns)
			s.reclaimFrom(b, missing+b.limit/4, conns) // free some extra, so that the next requests need not wait
			clear(conns)
		}
	}
	return conns
}

// reclaimFrom frees at least missing bytes of a budget, if clients that make no progress hold that much.
func (s *Server) reclaimFrom(b *byteBudget, missing int64, conns []*conn) {
	now := s.now.Load()
	var stalled []holder
	byHost := map[string]int64{}
	for _, c := range conns {
		if n := c.yieldTo(b, now); n > 0 {
			missing -= n
			continue
		}
		if n, quiet := c.stalled(b, now); n > 0 {
			stalled = append(stalled, holder{c, n, quiet / int64(time.Millisecond)})
			byHost[c.host] += n
		}
	}
	slices.SortFunc(stalled, func(x, y holder) int {
		return cmp.Or(cmp.Compare(byHost[y.c.host], byHost[x.c.host]), cmp.Compare(y.waste(), x.waste()))
	})
	for _, h := range stalled {
		if missing <= 0 {
			return
		}
		missing -= h.bytes
		h.c.endWithin(0, errStalled)
	}
}

// yieldTo requests the release of a dispensable buffer of the connection if it is charged to b, and returns the buffer's size.
func (c *conn) yieldTo(b *byteBudget, now int64) int64 {
	n := c.lent.Load()
	if b != c.s.fetchBudget {
		n = c.held.Load()
		if !c.holds.Load() || c.heldIn.Load() != b {
			return 0
		}
	} else if since := c.out.blocked.Load(); since == 0 || now-since < int64(clockPeriod) {
		return 0
	}
	if n > 0 {
		c.yield()
	}
	return n
}

// yield requests the release of the connection's dispensable buffers: the empty one retained for the next large request, and that of a
// response which the client does not read.
func (c *conn) yield() {
	if c.holds.Load() {
		_ = c.nc.SetReadDeadline(time.Unix(1, 0)) // fails only on a closed connection
	}
	if c.lent.Load() > 0 && c.out.blocked.Load() != 0 {
		c.out.interrupt()
	}
}

// stalled returns how many bytes of a budget the connection holds for a client that makes no progress, and for how many nanoseconds the
// client has made none. It returns 0 if the client makes progress.
func (c *conn) stalled(b *byteBudget, now int64) (held, quiet int64) {
	if isLane := b == c.s.lanes.medium || b == c.s.lanes.large; isLane || b == c.s.fetchBudget {
		since := c.out.blocked.Load()
		if quiet = now - max(since, c.lastProgress(now)); since == 0 || quiet < int64(stalledAfter) {
			return 0, 0
		}
		if isLane {
			return c.inLanes.Load(), quiet
		}
		return c.out.held(), quiet
	}
	held, since := c.held.Load(), c.frameSince.Load()
	if since == 0 || c.heldIn.Load() != b {
		return 0, 0
	}
	quiet = now - max(since, c.lastActive.Load())
	age := now - since
	slow := age > int64(slowFrameAfter) && c.frameBytes.Load()*int64(time.Second)/age < slowFrame
	if c.waiting.Load() && quiet < int64(blockedFor) || quiet < int64(stalledAfter) && !slow {
		return 0, 0
	}
	if n, _ := c.nc.Peek(); n > 0 && !c.waiting.Load() && c.throttledUntil.Load() == 0 {
		return 0, 0 // the client has sent more data, which the server has not read yet
	}
	return held, quiet
}

// lastProgress returns when the client last sent data or acknowledged response bytes. Only the janitor calls it.
func (c *conn) lastProgress(now int64) int64 {
	if c.out.blocked.Load() != 0 {
		if n := c.nc.Unacked(); n != c.unacked {
			c.unacked = n
			c.lastActive.Store(now)
		}
	}
	return c.lastActive.Load()
}
