package kafkaserver

import (
	"context"
	"encoding/binary"
	"math"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/security/quota"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A client that is over a quota gets its response at once, with the time that it has to wait. Meanwhile nothing is read from its connection
// (KIP-219), so that clients which ignore the time wait too.

// quotasFresh is how long a connection uses the same buckets. Changed quotas apply after that time.
const quotasFresh = time.Second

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
		*q = clientQuotas{s.quotasOf(im, r.principal(), r.clientName()), r.clientName(), now + int64(quotasFresh)}
	}
	return q.buckets
}

func (s *Server) quotasOf(im *metadata.Image, principal, clientID string) *quota.Client {
	if principal == metadata.AdminSocket {
		return nil
	}
	return s.limiter.Client(im, strings.TrimPrefix(principal, "User:"), clientID, time.Now())
}

// throttle stops reading from the connection for a time, which it returns in milliseconds. Any goroutine may call it.
func (c *conn) throttle(d time.Duration) int32 {
	if d <= 0 {
		return 0
	}
	c.s.stats.throttled.Add(1)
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
	c.serving.Store(true)
	defer c.serving.Store(false)
	for until := c.throttledUntil.Load(); until != 0; until = c.throttledUntil.Load() {
		if d := time.Until(time.Unix(0, until)); d > 0 {
			select {
			case <-time.After(d):
			case <-c.ctx.Done():
				return
			}
		}
		c.throttledUntil.CompareAndSwap(until, 0)
	}
	now := c.s.now.Load()
	c.lastActive.Store(now)
	if c.frameSince.Load() != 0 { // the server has not read the rest of the frame
		c.frameSince.Store(now)
	}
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

// chargeFetch counts the records in an encoded response, and sets the throttle time in it.
func (s *Server) chargeFetch(r *request, f *fetcher, resp []byte) {
	q := r.quotas(s)
	if q == nil {
		return
	}
	if ms := r.conn.throttle(max(q.Use(quota.Fetch, float64(f.sent), time.Now()), useTime(q, f.since))); ms > 0 {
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

// Changes to topics are limited where they are made, on the controller.

// createsOrDeletes reports whether a request creates or deletes partitions. The responses of these APIs begin with the throttle time.
func createsOrDeletes(k kmsg.Key) bool {
	return k == kmsg.CreateTopics || k == kmsg.CreatePartitions || k == kmsg.DeleteTopics
}

// mutated holds the results of a request that creates or deletes partitions.
type mutated[R any] struct {
	results    []R
	throttleMs int32
}

// overQuota is the error for a change by a client that has created or deleted too many partitions.
type overQuota struct{ wait time.Duration }

func (e *overQuota) Error() string {
	return "The client has created and deleted more partitions than its quota " + metadata.QuotaMutations + " allows. It can continue in " +
		max(e.wait.Round(time.Millisecond), time.Millisecond).String() + "."
}

func (e *overQuota) Unwrap() error { return kerr.ThrottlingQuotaExceeded }

// mutate executes a request that creates or deletes partitions, and counts them. If the client is over its quota, the request is refused,
// unless its version predates that error. A request that has begun is completed.
func mutate[R any](ctx context.Context, s *Server, refusable bool, do func() ([]R, error), partitions func(*R) int) (mutated[R], error) {
	by := metalog.AuthorOf(ctx)
	q := s.quotasOf(s.image(), by.Principal, by.ClientID)
	if wait := q.Use(quota.Mutations, 0, time.Now()); wait > 0 && refusable {
		return mutated[R]{}, &overQuota{wait}
	}
	results, err := do()
	if err != nil || q == nil {
		return mutated[R]{results: results}, err
	}
	n := 0
	for i := range results {
		n += partitions(&results[i])
	}
	return mutated[R]{results, milliseconds(q.Use(quota.Mutations, float64(n), time.Now()))}, nil
}

// mutationThrottle returns the throttle time for the response to a request that creates or deletes partitions.
func mutationThrottle(throttleMs int32, err error) int32 {
	if e, ok := err.(*overQuota); ok {
		return milliseconds(e.wait)
	}
	return throttleMs
}
