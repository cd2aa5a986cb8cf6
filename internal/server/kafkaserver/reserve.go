package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/server/wire"
)

// A request reserves the memory for its response before the response is built; size_table.go says
// how much. The reservation is taken from fetchBudget, and first from one of two lanes, which
// together are three quarters of that budget. So a storm of large requests queues in its lane,
// while smaller requests, fetches and the requests of group members pass it.
//
// A request never waits for a reservation while it holds one, so there is no deadlock.

const (
	// unreservedBytes is the most memory that a request may use without a reservation.
	unreservedBytes = readChunkBytes
	// mediumShare is the inverse of the largest part of the medium lane that one request may take.
	mediumShare = 12
	// surplusBudgets times FetchBytes bounds the surplus of a response; see tally.
	surplusBudgets = 2
)

// lanes limit the memory that is reserved for responses, and that they hold until they are sent.
type lanes struct{ medium, large *byteBudget }

func newLanes(fetchBytes int64) lanes {
	return lanes{medium: newBudget(fetchBytes / 4), large: newBudget(fetchBytes / 2)}
}

// of returns the lane for a reservation of n bytes.
func (l lanes) of(n int64) *byteBudget {
	if n <= l.medium.limit/mediumShare {
		return l.medium
	}
	return l.large
}

// reservation is the memory reserved for the request that a connection is serving.
type reservation struct {
	bytes int64
	lane  *byteBudget // nil: only fetchBudget is charged
}

// need is the memory that a request needs.
type need struct {
	request int64 // to decode it, and for the part of the response that follows from its size
	state   int64 // for the part of the response that depends on the node's state
}

func (n need) total() int64 { return n.request + n.state }

// needOf returns what a request needs. cost is the memory needed to decode its body. If the response
// depends on the node's state, it decodes the body, and leaves the memory for that reserved.
func (c *conn) needOf(a *api, body []byte, cost int64) (need, error) {
	size := sizes[a.key]
	n := need{request: size.ofRequest(cost, len(body))}
	if size.state == nil || (size.late && n.request <= unreservedBytes) {
		return n, nil
	}
	if !c.reserve(n.request, size.urgent) {
		return n, errNoMemory
	}
	req := wire.RequestForKey(int16(a.key))
	req.SetVersion(c.req.version)
	if err := wire.DecodeRequest(req, body); err != nil {
		return n, err
	}
	t := tally{s: c.s, im: c.s.image()}
	size.state(&t, req)
	if t.surplus > surplusBudgets*c.s.limits.FetchBytes {
		return n, errResponseTooBig
	}
	n.state = t.bytes
	return n, nil
}

// reserve raises the reservation of the request being served to n bytes, and reports whether it got
// them in time. An urgent request uses no lane. A request that needs more than the large lane takes
// all of it, and so is served alone.
func (c *conn) reserve(n int64, urgent bool) bool {
	c.req.expected = n
	n = min(n, c.s.lanes.large.limit)
	if c.req.expected <= unreservedBytes || n <= c.reserved.bytes {
		return true
	}
	c.unreserve()
	serving := c.serving.Swap(true) // the janitor then notices a client that has given up
	defer c.serving.Store(serving)
	var lane *byteBudget
	if !urgent {
		lane = c.s.lanes.of(n)
		ctx, cancel := context.WithTimeout(c.ctx, memoryWait)
		defer cancel()
		if lane.take(ctx, n) != nil {
			return false
		}
	}
	if !c.s.takeFetchMemory(c.ctx, n) {
		if lane != nil {
			lane.give(n)
		}
		return false
	}
	c.reserved = reservation{bytes: n, lane: lane}
	return true
}

func (c *conn) unreserve() {
	if c.reserved.bytes == 0 {
		return
	}
	c.s.fetchBudget.give(c.reserved.bytes)
	if c.reserved.lane != nil {
		c.reserved.lane.give(c.reserved.bytes)
	}
	c.reserved = reservation{}
}

// reserveLate reserves the memory for the state in a response, for the handlers that wait before they
// know it. If it returns false, the connection has ended and the handler must return.
func (r *request) reserveLate(state int64) bool {
	c := r.conn
	if c == nil || c.reserved.bytes > 0 { // a large request has reserved everything at once
		return true
	}
	if !c.reserve(r.expected+state, false) {
		c.end(errNoMemory)
		return false
	}
	return true
}

// charge charges a response buffer to fetchBudget and to its lane, which may be nil, until it is
// released, that is, until it is sent or the connection is closed.
func (c *conn) charge(buf *buffer, lane *byteBudget) {
	buf.taken = c.s.fetchBudget
	buf.cost = int64(cap(buf.b))
	buf.taken.force(buf.cost)
	if lane != nil {
		buf.lane = lane
		lane.force(buf.cost)
		buf.inLanes = &c.inLanes
		c.inLanes.Add(buf.cost)
	}
}

// respond sends the response of slot n. Only the connection's own goroutine may call it.
func (c *conn) respond(n uint64, buf *buffer) {
	c.charge(buf, c.reserved.lane)
	c.unreserve()
	c.out.completeBlocking(n, buf)
}
