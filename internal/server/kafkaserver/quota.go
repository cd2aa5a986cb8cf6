package kafkaserver

import (
	"encoding/binary"
	"math"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/security/quota"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A client that is over a quota gets its response at once, with the time that it has to wait. Meanwhile nothing is read from its connection
// (KIP-219), so that clients which ignore the time wait too.

// quotasFresh is how long a connection uses the same buckets. Changed quotas apply after that time.
const quotasFresh = time.Second

// quotasRecheck is how often a waiting connection looks for changed quotas.
const quotasRecheck = 250 * time.Millisecond

// clientQuotas caches the buckets of a connection's client. Only the connection's goroutine uses it.
type clientQuotas struct {
	buckets  *quota.Client
	clientID string
	until    int64 // on the server's coarse clock
}

// quotas returns the buckets of the request's client, nil if no quota limits it.
func (r *request) quotas(s *Server) *quota.Client {
	im := s.image()
	if !im.HasQuotas() || r.conn == nil {
		return nil
	}
	q, now := &r.conn.quotas, s.now.Load()
	if now >= q.until || q.clientID != r.clientName() {
		*q = clientQuotas{
			buckets:  quotasOf(s.limiter, im, r.principal(), r.clientName()).On(&r.conn.waits),
			clientID: r.clientName(),
			until:    now + int64(quotasFresh),
		}
	}
	return q.buckets
}

func quotasOf(limiter *quota.Limiter, im *metadata.Image, principal, clientID string) *quota.Client {
	if principal == metadata.AdminSocket {
		return nil
	}
	return limiter.Client(im, quotaUserOf(principal), clientID, time.Now())
}

// quotaUserOf returns the name that quotas use for a principal.
func quotaUserOf(principal string) string { return strings.TrimPrefix(principal, "User:") }

// throttleMutations is throttle for the time in the controller's response to a request.
func (c *conn) throttleMutations(r *request, d time.Duration) {
	c.waits.AddMutations(c.s.image(), quotaUserOf(r.principal()), r.clientName(), d, time.Now())
	c.throttle(d)
}

// throttleConnect is throttle for a new connection.
func (c *conn) throttleConnect(d time.Duration) {
	c.waits.AddConnect(c.s.image(), c.host, d, time.Now())
	c.throttle(d)
}

// throttle stops reading from the connection for a time, which it returns in milliseconds. Any goroutine may call it.
func (c *conn) throttle(d time.Duration) int32 {
	if d <= 0 {
		return 0
	}
	c.s.stats.throttled.Add(1)
	c.meter.Throttle(time.Now(), d)
	until := time.Now().Add(d).UnixNano()
	for old := c.throttledUntil.Load(); old < until && !c.throttledUntil.CompareAndSwap(old, until); {
		old = c.throttledUntil.Load()
	}
	return milliseconds(d)
}

// milliseconds rounds up, so that a client which waits that long is not throttled again.
func milliseconds(d time.Duration) int32 {
	return int32(min((d+time.Millisecond-1)/time.Millisecond, math.MaxInt32))
}

// awaitQuota waits until the connection is no longer throttled, or ends.
func (c *conn) awaitQuota() {
	c.dropIfEmpty()
	c.pause()
}

// awaitQuotaFor waits before a request that was read together with the one that exceeded a quota. Produce does not wait: it is counted all
// the same, and with acks=0 its client may hang up meanwhile.
func (c *conn) awaitQuotaFor(key int16) {
	if c.throttledUntil.Load() != 0 && kmsg.Key(key) != kmsg.Produce {
		c.pause()
	}
}

// pause is awaitQuota, but keeps the read buffer.
func (c *conn) pause() {
	c.serving.Store(true)
	defer c.serving.Store(false)
	revisedAt := int64(-1) // the offset of the last image that was applied
	for until := c.throttledUntil.Load(); until != 0; until = c.throttledUntil.Load() {
		d := time.Until(time.Unix(0, until))
		switch im := c.s.image(); {
		case d <= 0:
			c.throttledUntil.CompareAndSwap(until, 0)
		case im.Offset() != revisedAt:
			revisedAt = im.Offset()
			c.reviseWait(im)
		case pause.For(c.ctx, min(d, quotasRecheck)) != nil:
			return
		}
	}
	now := c.s.now.Load()
	c.lastActive.Store(now)
	if c.frameSince.Load() != 0 { // the server has not read the rest of the frame
		c.frameSince.Store(now)
	}
}

// reviseWait applies changed quotas to the time that the connection still has to wait.
func (c *conn) reviseWait(im *metadata.Image) {
	now := time.Now()
	left, changed := c.waits.Revise(im, now)
	if !changed {
		return
	}
	c.quotas = clientQuotas{} // the next request must not use the old rates
	c.throttledUntil.Store(now.Add(left).UnixNano())
	c.meter.Rethrottle(now, left)
}

// useTime charges the time since began to the client's request quota, and returns the throttle time.
func useTime(q *quota.Client, began time.Time) time.Duration {
	now := time.Now()
	return q.Use(quota.Requests, now.Sub(began).Seconds(), now)
}

// answeredAtOnce are the APIs whose handlers do not wait for a log, another node or other clients, so that their whole duration counts as
// processing time. Produce and Fetch count it themselves.
var answeredAtOnce = map[kmsg.Key]bool{
	kmsg.Metadata: true, kmsg.DescribeTopicPartitions: true, kmsg.DescribeCluster: true, kmsg.ListOffsets: true, kmsg.OffsetForLeaderEpoch: true,
	kmsg.FindCoordinator: true, kmsg.OffsetFetch: true, kmsg.DescribeGroups: true, kmsg.ListGroups: true, kmsg.DescribeConfigs: true,
	kmsg.ListConfigResources: true, kmsg.DescribeACLs: true, kmsg.DescribeClientQuotas: true, kmsg.DescribeProducers: true,
	kmsg.DescribeLogDirs: true, kmsg.DescribeUserSCRAMCredentials: true, kmsg.DescribeTransactions: true, kmsg.ListTransactions: true,
	kmsg.ListPartitionReassignments: true,
}

// chargeTime counts the time for a request and sets the throttle time in its response.
func (c *conn) chargeTime(a *api, resp kmsg.Response, began time.Time) {
	if !answeredAtOnce[a.key] {
		return
	}
	if ms := c.throttle(useTime(c.req.quotas(c.s), began)); ms > 0 {
		if t, ok := resp.(kmsg.SetThrottleResponse); ok {
			t.SetThrottle(ms)
		}
	}
}

// reserveFetch counts the bytes of records that a response is going to have. It returns false if the client is over a quota: then it gets no
// records, since it could avoid the wait with a new connection.
func (s *Server) reserveFetch(r *request, f *fetcher, planned int) bool {
	f.reserved = 0
	q := r.quotas(s)
	if q == nil || planned == 0 {
		return true
	}
	now := time.Now()
	wait := q.Use(quota.Requests, 0, now)
	if wait == 0 {
		f.reserved, wait = q.Reserve(quota.Fetch, float64(planned), now)
	}
	return wait == 0
}

// chargeFetch counts the rest of the records in an encoded response, and sets the throttle time in it.
func (s *Server) chargeFetch(r *request, f *fetcher, resp []byte) {
	q := r.quotas(s)
	if q == nil {
		return
	}
	if ms := r.conn.throttle(max(q.Use(quota.Fetch, float64(f.sent)-f.reserved, time.Now()), useTime(q, f.since))); ms > 0 {
		binary.BigEndian.PutUint32(resp[throttleAt(r.version >= fetchFlexible):], uint32(ms))
	}
}

// throttleAt returns the position of the throttle time in a response frame whose body begins with it: after the length,
// the correlation ID and the tags.
func throttleAt(flex bool) int {
	if flex {
		return 9
	}
	return 8
}
