package kafkaserver

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controllerclient"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka serves the requests of a connection one at a time, and clients may rely on this: a Metadata or Produce request sees the topic of an
// earlier CreateTopics request, whether or not the client has waited for the response. Implemented literally, each metadata change and each
// offset commit would wait for its own sync.
//
// Instead, such a request blocks its connection only until it has its position in its log. All later requests for the same log see it from
// then on, and requests in flight share their syncs. Any other request waits until they have completed.
//
// In a cluster, changes of topics and settings do not even wait for their position: a controllerclient.Stream keeps their order. Any other
// request that is forwarded blocks its connection until the response arrives.

// changesBytes bounds the total body size of the changes in flight on a connection, and thereby the memory for their responses. A larger
// request is in flight alone, as is one whose response describes much state. The number of
// changes is bounded by Limits.MaxInFlight.
const changesBytes = 16 << 10

// changes are the requests of one connection that wait for a log. Only the connection's goroutine adds them and waits for them.
type changes struct {
	inFlight sync.WaitGroup
	bytes    atomic.Int64             // their total body size
	route    changeRoute              // of all of them
	stream   *controllerclient.Stream // nil before the first streamed change
}

func (c *changes) begin(size int) {
	c.inFlight.Add(1)
	c.bytes.Add(int64(size))
}

func (c *changes) end(size int) {
	c.bytes.Add(-int64(size))
	c.inFlight.Done()
}

// changeRoute is the way of a request to its log. Only requests with the same route overlap.
type changeRoute uint8

const (
	routeOffsets changeRoute = iota // to the group coordinator
	routeSingly                     // to the controller, one by one
	routeStream                     // to the controller, in batches
)

// overlaps reports whether the API's requests are served by serveChange.
func (a *api) overlaps() bool { return a.admin != nil || a.key == kmsg.OffsetCommit }

// streams reports whether the API's requests can be a controllerclient.Change. They must not alter rights or quotas, because the following
// requests are checked before these take effect.
func (a *api) streams() bool {
	return createsOrDeletes(a.key) || a.key == kmsg.AlterConfigs || a.key == kmsg.IncrementalAlterConfigs
}

// placedOnce reports whether a request of the API has one position in its log. Others make several proposals, which must all precede the
// next request.
func (a *api) placedOnce() bool {
	switch a.key {
	case kmsg.OffsetCommit, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.AlterClientQuotas, kmsg.AlterUserSCRAMCredentials:
		return true
	}
	return a.streams()
}

// routeOf returns the route of a request. A request that is in flight alone is not streamed.
func (s *Server) routeOf(a *api, alone bool) changeRoute {
	switch {
	case a.admin == nil:
		return routeOffsets
	case a.streams() && !alone && s.forwards() && s.image().BrokerCount() > 1 && s.deps.Client.Orders():
		return routeStream
	}
	return routeSingly
}

// serveChange starts to answer a request, and returns when the next request may be served. cost is the memory needed to decode the body. An
// error closes the connection.
func (c *conn) serveChange(a *api, body []byte, cost int64) error {
	defer c.unreserve()
	need, err := c.needOf(a, body, cost)
	if err != nil {
		return err
	}
	alone := len(body) > changesBytes || need.state > unreservedBytes
	route := c.s.routeOf(a, alone)
	reads := a.key == kmsg.DescribeQuorum // it changes nothing, but must see the committed state
	if !alone {
		c.unreserve()
		c.req.expected = need.total()
	}
	if reads || alone || c.changes.route != route || c.changes.bytes.Load()+int64(len(body)) > changesBytes {
		c.awaitChanges()
	}
	c.changes.route = route
	if route == routeStream {
		return c.streamChange(a, body)
	}
	var own *buffer
	if alone {
		if !c.reserve(need.total(), sizes[a.key].urgent) {
			return errNoMemory
		}
	} else {
		own = getBuffer(len(body))
		own.b = append(own.b, body...)
		body = own.b
		c.dropIfEmpty()
	}
	r := c.req
	r.lane = c.reserved.lane
	placed := make(chan struct{})
	next := sync.OnceFunc(func() { close(placed) })
	if a.placedOnce() {
		r.placed = next
	}
	c.changes.begin(len(body))
	go func() {
		defer c.changes.end(len(body))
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
	c.finishChange(a, r, buf, err)
}

// finishChange completes a request's slot with buf, or closes the connection with err.
func (c *conn) finishChange(a *api, r *request, buf *buffer, err error) {
	c.lastActive.Store(c.s.now.Load())
	switch {
	case err != nil:
		c.end(err)
	case c.ctx.Err() != nil && c.s.ctx.Err() == nil: // the peer has disconnected
		buf.release()
	default:
		if createsOrDeletes(a.key) {
			ms := binary.BigEndian.Uint32(buf.b[throttleAt(r.version >= a.flexFrom):])
			c.throttleMutations(r, time.Duration(ms)*time.Millisecond)
		}
		c.charge(buf, r.lane)
		c.out.complete(r.slot, buf)
	}
}

// awaitChanges waits until all earlier changes have been answered.
func (c *conn) awaitChanges() {
	if c.changes.bytes.Load() == 0 {
		return
	}
	c.serving.Store(true)
	c.changes.inFlight.Wait()
	c.serving.Store(false)
}
