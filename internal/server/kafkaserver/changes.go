package kafkaserver

import (
	"encoding/binary"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka serves the requests of a connection one at a time, and clients may rely on this: a Metadata or Produce request sees the topic of an
// earlier CreateTopics request, whether or not the client has waited for the response. Implemented literally, each metadata change and each
// offset commit would wait for its own sync.
//
// Instead, such a request blocks its connection only until it has its position in its log. All later requests for the same log see it from
// then on, and requests in flight share their syncs. Any other request waits until they have completed. If the controller is another node,
// the order of two requests in flight to it is undefined, so the next request waits for the response.

// changesBytes bounds the total body size of the changes in flight on a connection, and thereby the memory for their responses. A larger
// request is in flight alone. The number of changes is bounded by Limits.MaxInFlight.
const changesBytes = 16 << 10

// changes are the requests of one connection that wait for a log. Only the connection's goroutine adds them and waits for them.
type changes struct {
	inFlight sync.WaitGroup
	bytes    int  // total body size since the last awaitChanges
	metadata bool // they are requests to the controller; otherwise offset commits
}

// overlaps reports whether the API's requests are served by serveChange.
func (a *api) overlaps() bool { return a.admin != nil || a.key == kmsg.OffsetCommit }

// serveChange answers a request on another goroutine, and returns when the next request may be served. cost is the memory needed to decode
// the body. An error closes the connection.
func (c *conn) serveChange(a *api, body []byte, cost int64) error {
	metadata := a.admin != nil
	reads := a.key == kmsg.DescribeQuorum // it changes nothing, but must see the committed state
	if reads || c.changes.metadata != metadata || c.changes.bytes+len(body) > changesBytes {
		c.awaitChanges()
	}
	c.changes.metadata = metadata
	c.changes.bytes += len(body)
	var own *buffer
	alone := len(body) > changesBytes
	if alone {
		if !c.reserve(cost + a.lastSize.Load()) {
			return errNoMemory
		}
		defer c.unreserve()
	} else {
		own = getBuffer(len(body))
		own.b = append(own.b, body...)
		body = own.b
		c.dropIfEmpty()
	}
	r := c.req
	placed := make(chan struct{})
	next := sync.OnceFunc(func() { close(placed) })
	r.placed = next
	c.changes.inFlight.Add(1)
	go func() {
		defer c.changes.inFlight.Done()
		defer next() // for requests that were rejected or forwarded to another controller
		defer own.release()
		c.answerChange(a, &r, body)
	}()
	c.serving.Store(true)
	<-placed
	c.serving.Store(false)
	if alone {
		c.awaitChanges()
	}
	return nil
}

// answerChange runs the handler, or the request on the controller, and completes the request's slot.
func (c *conn) answerChange(a *api, r *request, body []byte) {
	var buf *buffer
	var err error
	if a.admin != nil {
		buf, err = c.s.throughController(a, r, body)
	} else if resp, failed := a.handle(c.s, r, body); failed == nil {
		buf = encode(a, r, resp)
	} else {
		err = failed
	}
	c.lastActive.Store(c.s.now.Load())
	switch {
	case err != nil:
		c.end(err)
	case c.ctx.Err() != nil && c.s.ctx.Err() == nil: // the peer has disconnected
		buf.release()
	default:
		if createsOrDeletes(a.key) {
			c.throttle(time.Duration(binary.BigEndian.Uint32(buf.b[throttleAt(r.version >= a.flexFrom):])) * time.Millisecond)
		}
		c.s.charge(buf)
		c.out.complete(r.slot, buf)
	}
}

// awaitChanges waits until all earlier changes have been answered.
func (c *conn) awaitChanges() {
	if c.changes.bytes == 0 {
		return
	}
	c.serving.Store(true)
	c.changes.inFlight.Wait()
	c.serving.Store(false)
	c.changes.bytes = 0
}
