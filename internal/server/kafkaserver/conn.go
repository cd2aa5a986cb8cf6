package kafkaserver

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/security/quota"
	"github.com/chronik-io/chronik/internal/server/clientload"
	"github.com/chronik-io/chronik/internal/server/transport"
	"github.com/chronik-io/chronik/internal/server/wire"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// conn is one client connection. Its goroutine (run) owns everything except the responder and the atomics.
//
// The goroutine stays inside Transport.Serve for the life of the connection. The callback reads and serves complete requests. After a read
// that did not fill the buffer it returns false, which parks the goroutine until more data arrives. So a request costs one read and no
// EAGAIN. If data and FIN arrived together, the callback is not called again; the janitor detects this case.
type conn struct {
	s    *Server
	nc   transport.Transport
	host string
	// listener is the name of the listener that accepted the connection.
	listener string
	// number is higher than that of all earlier connections.
	number uint64
	// began is when the connection was accepted, on the server's coarse clock.
	began int64
	// beganOpen is set if authorization was not enforced when the connection was accepted.
	beganOpen bool
	// pending is set while the connection is in Server.pending.
	pending bool
	// spoke is set once the server has read data from a pending connection.
	spoke atomic.Bool
	// user is the principal established by means other than a certificate, such as User:anna; "" if there is none. It
	// does not change once requests are served.
	user  string
	login *login // nil if the listener has no SASL
	out   responder

	ctx    context.Context // done when the connection ends
	cancel context.CancelFunc
	gone   chan struct{} // closed when the connection is no longer registered

	buf           *buffer // nil while nothing is buffered; bytes r..len(buf.b) are unread
	r             int
	err           error   // why the connection ends
	req           request // reused: one request is served at a time
	served        bool    // a request has been read
	headerLimited bool    // the first request's header has a deadline
	soft          software
	topics        topicCache
	reserved      reservation
	fetcher       fetcher
	changes       changes
	quotas        clientQuotas
	writer        replica.Writer   // its batches that are queued on this node
	meter         clientload.Meter // any goroutine may use it
	waits         quota.Waits      // any goroutine may use it

	// For the janitor. Times are in nanoseconds of the server's coarse clock.
	lastActive atomic.Int64
	lastBusy   atomic.Int64 // when the janitor last found a quiet connection busy, as during a long poll
	frameSince atomic.Int64 // when the incomplete frame began to arrive; 0: there is none
	frameBytes atomic.Int64 // how many of its bytes have arrived
	held       atomic.Int64 // size of the read buffer, if it is charged to a budget:
	heldIn     atomic.Pointer[byteBudget]
	inLanes    atomic.Int64 // bytes of unsent responses that are charged to a lane
	lent       atomic.Int64 // size of the buffer held by a streamed response
	waiting    atomic.Bool  // waiting for read buffer memory
	admitting  atomic.Bool  // a produce request waits to append
	serving    atomic.Bool  // a handler is running
	peeked     atomic.Bool  // checked for a missed end of stream since the last activity
	holds      atomic.Bool  // an empty buffer is retained
	endReason  atomic.Pointer[error]
	// throttledUntil is when reading continues after the client has exceeded a quota, in Unix nanoseconds; 0: it is not throttled.
	throttledUntil atomic.Int64
	unacked        int // owned by the janitor: nc.Unacked at its last check
}

// software is the client software name and version from ApiVersions.
type software struct{ name, version string }

func newConn(s *Server, l *Listener, nc net.Conn, host string) (*conn, error) {
	c := &conn{s: s, host: host, listener: l.Name, number: s.accepted.Add(1), began: s.now.Load(), gone: make(chan struct{})}
	c.beganOpen = !enforces(s.guard.authorizerAt(s.image()))
	c.ctx, c.cancel = context.WithCancel(s.ctx)
	t, err := transport.New(nc, l.TLS, transport.Owner{Context: c.ctx, PrincipalsOf: s.principalsOf, Spoke: func() { c.spoke.Store(true) }})
	if err != nil {
		c.cancel()
		return nil, err
	}
	c.nc = t
	c.meter.Open(s.clients, host)
	if l.Name == AdminListener {
		c.user = metadata.AdminSocket
	}
	if l.SASL {
		c.login = &login{}
	}
	c.out.init(t, c.end)
	c.out.total = &s.stats.bytesOut
	c.lastActive.Store(s.now.Load())
	return c, nil
}

// principal returns the connection's principal; see request.principal.
func (c *conn) principal() string {
	if c.user != "" {
		return c.user
	}
	if t, ok := c.nc.(*transport.Encrypted); ok && t.Principal() != "" {
		return t.Principal()
	}
	return metadata.Anonymous
}

// anonymous reports whether the client of a listener without logins is unknown. Unlike principal, any goroutine may call it.
func (c *conn) anonymous() bool {
	t, ok := c.nc.(*transport.Encrypted)
	return c.user == "" && (!ok || t.Client() == nil)
}

// run serves the connection until it ends, and returns the reason.
func (c *conn) run() error {
	defer c.close()
	err := c.nc.Serve(c.readable)
	for errors.Is(err, os.ErrDeadlineExceeded) && c.endReason.Load() == nil {
		// The janitor reclaims the buffer of an idle connection. This cannot hide a call of end, which cancels ctx first.
		if c.headerLimited {
			c.err = errNoHeader
			break
		}
		if err = c.nc.SetReadDeadline(time.Time{}); err == nil {
			c.dropIfEmpty()
			err = c.nc.Serve(c.readable)
		}
	}
	if why := c.endReason.Load(); why != nil {
		return *why
	}
	if c.err != nil {
		return c.err
	}
	return err
}

// end stops the connection. Any goroutine may call it. It cancels a blocked handler's context, wakes a parked read by its deadline, and
// fails a blocked write after lingerOnClose.
func (c *conn) end(why error) { c.endWithin(lingerOnClose, why) }

func (c *conn) endWithin(linger time.Duration, why error) {
	c.endReason.CompareAndSwap(nil, &why)
	c.cancel()
	_ = c.nc.SetReadDeadline(time.Unix(1, 0)) // fails only on a closed connection
	c.out.end(linger)
}

// close releases the connection's resources. Responses that are still pending are dropped when they complete.
func (c *conn) close() {
	c.fetcher.store.close()
	c.s.sessions.disconnected(&c.fetcher)
	c.s.sessions.detach(c.number)
	c.dropBuffer()
	// Answer the requests accepted so far, so that an invalid request does not discard the responses to earlier ones.
	c.out.end(lingerOnClose)
	c.out.drain()
	c.cancel()
	c.out.drop()
	if c.s.ctx.Err() != nil {
		c.nc.HangUp()
	} else {
		_ = c.nc.Close()
	}
	c.changes.inFlight.Wait()
	c.meter.Close()
	c.waits.Close(time.Now())
}

// readable is the callback of Transport.Serve. It returns true to end the connection.
func (c *conn) readable() (over bool) {
	if c.pending && c.login == nil { // the TLS handshake is complete
		c.established()
	}
	for {
		if c.throttledUntil.Load() != 0 {
			c.awaitQuota()
		}
		if c.ctx.Err() != nil {
			return true
		}
		// A client that pipelines would keep its large buffer forever. While others wait for one, it keeps it for one frame.
		yields := c.buf != nil && cap(c.buf.b) > readChunkBytes && c.buf.taken.contended()
		if yields {
			c.dropIfEmpty()
		}
		if c.err = c.room(); c.err != nil {
			return true
		}
		free := c.buf.b[len(c.buf.b):cap(c.buf.b)]
		if yields && cap(c.buf.b) > readChunkBytes {
			size, _ := c.s.frameSize(c.buf.b[c.r:])
			free = free[:min(len(free), 4+size-len(c.buf.b[c.r:]))]
		}
		n, err := c.nc.ReadAvailable(free)
		switch {
		case err == syscall.EINTR:
			continue
		case err == syscall.EAGAIN:
			c.park()
			return false
		case err != nil:
			c.err = err
			return true
		case n == 0:
			c.err = io.EOF
			return true
		}
		c.buf.b = c.buf.b[:len(c.buf.b)+n]
		c.s.stats.bytesIn.Add(int64(n))
		c.lastActive.Store(c.s.now.Load())
		c.peeked.Store(false)
		if c.pending {
			c.spoke.Store(true)
		}
		if c.headerLimited {
			c.headerLimited = false
			_ = c.nc.SetReadDeadline(time.Time{}) // must precede the check of ctx: see end
			if c.ctx.Err() != nil {
				return true
			}
		}
		if c.err = c.serveBuffered(); c.err != nil {
			return true
		}
		if n < len(free) {
			c.park()
			return false
		}
	}
}

// serveBuffered serves all complete frames in the buffer.
func (c *conn) serveBuffered() error {
	for {
		if c.buf == nil || c.r == len(c.buf.b) {
			c.frameSince.Store(0)
			return nil
		}
		b := c.buf.b[c.r:]
		size, err := c.frameSize(b)
		if err != nil {
			return err
		}
		if size == 0 || len(b) < 4+size {
			c.frameBytes.Store(int64(len(b)))
			if c.frameSince.Load() == 0 {
				c.frameSince.Store(c.s.now.Load())
			}
			if c.login.pending() && c.login.raw {
				return nil
			}
			return checkServed(b)
		}
		c.r += 4 + size
		c.frameSince.Store(0)
		if err := c.serveFrame(b[4 : 4+size : 4+size]); err != nil {
			return err
		}
	}
}

// room makes space for the next read. A frame larger than a chunk gets a buffer of its full size once half a chunk has arrived. So a length
// prefix alone reserves no memory, and no frame waits for memory twice.
func (c *conn) room() error {
	if c.buf == nil {
		return c.newBuffer(readChunkBytes, nil)
	}
	unread := c.buf.b[c.r:]
	if cap(c.buf.b) < readChunkBytes {
		return c.newBuffer(readChunkBytes, unread)
	}
	need := readChunkBytes / 4
	if size, _ := c.s.frameSize(unread); size > 0 && 4+size <= cap(c.buf.b) {
		need = 4 + size - len(unread)
	} else if size > 0 && len(unread) >= readChunkBytes/2 {
		return c.newBuffer(4+size, unread)
	}
	if cap(c.buf.b)-len(c.buf.b) < need {
		c.buf.b = c.buf.b[:copy(c.buf.b, unread)]
		c.r = 0
	}
	return nil
}

// budgetFor returns the budget for read buffers of n bytes. There are three budgets, so that neither many slow clients with medium-sized
// requests nor a few with huge ones block clients with small requests.
func (s *Server) budgetFor(n int) *byteBudget {
	switch {
	case n <= readChunkBytes:
		return s.chunkBudget
	case n <= commonFrameBytes:
		return s.frameBudget
	}
	return s.largeBudget
}

// newBuffer replaces the read buffer by one with room for n bytes and copies data into it. It waits up to memoryWait for the budget. While
// it waits, the old buffer is charged to the new buffer's budget, so that requests of other sizes are not delayed. The old buffer's share
// counts towards the new one; otherwise a frame larger than half of the budget would wait for itself.
func (c *conn) newBuffer(n int, data []byte) error {
	if class := bufferClassOf(n); class >= 0 {
		n = smallestBuffer << class
	}
	budget := c.s.budgetFor(n)
	if !budget.try(int64(n)) {
		var held int64
		if c.buf != nil && c.buf.taken != nil {
			budget.force(c.buf.cost)
			c.buf.taken.give(c.buf.cost)
			c.buf.taken = budget
			c.heldIn.Store(budget)
			held = c.buf.cost
		}
		own := min(held, int64(n))
		if !c.await(budget, int64(n)-own, held) {
			return errNoMemory
		}
		if own > 0 {
			c.buf.cost -= own
		}
	}
	b := getBuffer(n)
	b.taken, b.cost = budget, int64(n)
	b.b = append(b.b, data...)
	c.dropBuffer()
	c.buf, c.r = b, 0
	c.heldIn.Store(budget)
	c.held.Store(int64(n))
	return nil
}

// await waits for n bytes of a budget, of which the connection has held already. The server does not read meanwhile, so this time does not
// count as client inactivity.
func (c *conn) await(budget *byteBudget, n, held int64) bool {
	ctx, cancel := context.WithTimeout(c.ctx, memoryWait)
	defer cancel()
	c.waiting.Store(true)
	err := budget.takeMore(ctx, n, held)
	now := c.s.now.Load()
	c.lastActive.Store(now)
	if c.frameSince.Load() != 0 {
		c.frameSince.Store(now)
	}
	c.waiting.Store(false)
	return err == nil
}

// dropBuffer releases the read buffer.
func (c *conn) dropBuffer() {
	c.buf.release()
	c.buf, c.r = nil, 0
	c.held.Store(0)
}

// dropIfEmpty releases the read buffer if it contains no unread data.
func (c *conn) dropIfEmpty() {
	if c.buf != nil && c.r == len(c.buf.b) {
		c.dropBuffer()
		c.holds.Store(false)
	}
}

// park is called when the socket has no more data. A connection without unread data releases its buffer, except for a large one, which the
// next request probably needs and which is reclaimed when the connection becomes idle. A connection with the beginning of a frame moves it
// into a minimal buffer.
func (c *conn) park() {
	if c.buf == nil {
		return
	}
	unread := len(c.buf.b) - c.r
	switch {
	case unread == 0 && cap(c.buf.b) > readChunkBytes && c.buf.taken.hasRoom():
		c.buf.b, c.r = c.buf.b[:0], 0
		c.holds.Store(true)
	case unread == 0:
		c.dropBuffer()
	case unread <= parkedBytes && cap(c.buf.b) > parkedBytes:
		// Release the old buffer first: the connection must not wait for a budget that it holds itself.
		var begun [parkedBytes]byte
		n := copy(begun[:], c.buf.b[c.r:])
		c.dropBuffer()
		c.buf = getBuffer(parkedBytes)
		c.buf.b = append(c.buf.b, begun[:n]...)
		c.limitHeaderTime()
	}
}

// limitHeaderTime sets a short deadline for the header of a large first request. Kafka clients send the header at once.
func (c *conn) limitHeaderTime() {
	unread := c.buf.b[c.r:]
	if size, _ := c.s.frameSize(unread); c.served || size <= firstRequestBytes || len(unread) >= 4+minHeaderBytes {
		return
	}
	c.headerLimited = true
	_ = c.nc.SetReadDeadline(time.Now().Add(headerTimeout)) // must precede the check of ctx: see end
	if c.ctx.Err() != nil {
		_ = c.nc.SetReadDeadline(time.Unix(1, 0))
	}
}

// serveFrame serves one request. A returned error closes the connection.
func (c *conn) serveFrame(frame []byte) error {
	if c.login.pending() && c.login.raw {
		return c.serveRawLogin(frame)
	}
	h, body, err := parseHeader(frame, flexibleHeader)
	if err != nil {
		return err
	}
	if c.login != nil {
		if err := c.login.permits(h.key, c.s.now.Load()); err != nil {
			if errors.Is(err, errNoLogin) {
				c.s.stats.failedSASL.Add(1)
			}
			return err
		}
	}
	c.awaitQuotaFor(h.key)
	c.s.stats.countRequest(h.key)
	a := lookup(h.key, h.version)
	switch {
	case a != nil && a.private && !chronikapi.IsClient(c.soft.name):
		return errUnknownKey
	case a != nil:
	case h.key == int16(kmsg.ApiVersions):
		return c.answerUnknownAPIVersions(h)
	case apiPlace(h.key) < 0 || apis[apiPlace(h.key)] == nil:
		return errUnknownKey
	default:
		return errVersion
	}
	c.served = true
	_, cost, err := wire.WalkRequest(a.schemas[h.version-a.serveMin], body)
	if err != nil {
		return err
	}
	n, ok := c.out.reserve(c.s.limits.MaxInFlight, c.s.limits.MaxResponseBytes)
	if !ok {
		return errPeerGone
	}
	c.begin(h, n)
	if a.overlaps() {
		return c.serveChange(a, body, int64(cost))
	}
	c.awaitChanges()
	if a.raw != nil {
		return a.raw(c.s, &c.req, body)
	}
	return c.serveHandler(a, body, int64(cost))
}

// serveHandler reserves the memory for a request, runs its handler and sends the response. cost is
// the memory needed to decode the body.
func (c *conn) serveHandler(a *api, body []byte, cost int64) error {
	n := c.req.slot
	if len(body) <= parkedBytes && c.r == len(c.buf.b) {
		// The handler may block for minutes (JoinGroup), so release the read buffer and keep only a copy of the body.
		own := getBuffer(len(body))
		defer own.release()
		own.b = append(own.b, body...)
		body = own.b
		c.dropBuffer()
	}
	defer c.unreserve()
	need, err := c.needOf(a, body, cost)
	if err != nil {
		return err
	}
	if !c.reserve(need.total(), sizes[a.key].urgent) {
		return errNoMemory
	}
	c.serving.Store(true)
	began := time.Now()
	resp, err := a.handle(c.s, &c.req, body)
	c.serving.Store(false)
	c.lastActive.Store(c.s.now.Load())
	if err != nil {
		return err
	}
	if c.ctx.Err() != nil && c.s.ctx.Err() == nil {
		return errPeerGone
	}
	if resp == nil {
		c.out.completeBlocking(n, nil)
		return nil
	}
	c.chargeTime(a, resp, began)
	if shared := assignmentBytes(resp); shared > 0 && !c.reserve(c.req.expected+shared, true) {
		return errNoMemory
	}
	c.respond(n, encode(a, &c.req, resp))
	return nil
}

// begin sets up c.req for the handler, and counts the request for its client.
func (c *conn) begin(h header, n uint64) {
	r := &c.req
	var id *string
	if !h.nullClientID {
		if r.clientID != nil && *r.clientID == string(h.clientID) {
			id = r.clientID // unchanged: avoid an allocation
		} else {
			s := string(h.clientID)
			id = &s
		}
	}
	*r = request{ctx: c.ctx, key: h.key, version: h.version, corrID: h.corrID, clientID: id, host: c.host,
		conn: c, slot: n}
	user := c.user
	if c.login == nil {
		user = c.principal()
	}
	c.meter.Request(user, r.clientName())
}
