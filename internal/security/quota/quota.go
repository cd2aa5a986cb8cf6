package quota

import (
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Kind is what a quota limits.
type Kind uint8

// The kinds of quotas of clients, with their units.
const (
	Produce   Kind = iota // bytes of requests
	Fetch                 // bytes of records
	Requests              // seconds of the node's time
	Mutations             // created and deleted partitions
	kinds
	connections Kind = kinds // per address
)

// settings are the names of the quotas in the metadata.
var settings = [kinds]string{metadata.QuotaProduce, metadata.QuotaFetch, metadata.QuotaRequests, metadata.QuotaMutations}

const (
	// burst is the capacity of a bucket, as the time in which it fills up. Kafka averages rates over the same time.
	burst = 10 * time.Second
	// maxDebt bounds the debt of a bucket, as the time in which it is paid. Kafka forgets a use after the same time.
	maxDebt = 11 * time.Second
	// maxRequestsWait bounds the wait because of Requests: one slow request must not block a client for minutes.
	maxRequestsWait = time.Second
	// maxConnectWait is how long a new connection waits until the address may open one. Beyond that, it is refused.
	maxConnectWait = 5 * time.Second
	// longestWait keeps the wait for a tiny quota from overflowing.
	longestWait = 365 * 24 * time.Hour
	// forgetAfter is how long an unused bucket is kept. A Client must not be kept that long.
	forgetAfter = time.Minute
	// maxBuckets bounds the memory for clients that change their client ID all the time. Beyond it, new clients share one bucket of each kind.
	maxBuckets = 100_000
)

// maxDebt returns the bound of the debt for a kind, as the time in which it is paid.
func (k Kind) maxDebt() time.Duration {
	if k == Requests {
		return maxRequestsWait
	}
	return maxDebt
}

// admitted reports whether uses of a kind are refused while the client is in debt.
func (k Kind) admitted() bool { return k == Fetch || k == Mutations || k == connections }

// Limiter holds the buckets of all clients of a node.
type Limiter struct {
	mu      sync.Mutex // guards the fields below
	buckets map[key]*bucket
	tidied  time.Time
}

// key identifies a bucket. A quota for a user applies to all client IDs of the user together, whose part is then "", and vice versa.
type key struct {
	kind           Kind
	user, clientID string
}

// New returns a limiter.
func New() *Limiter { return &Limiter{buckets: map[key]*bucket{}} }

// Client holds the token buckets of a client. A bucket without a quota is nil. A client without quotas is nil.
type Client struct {
	buckets        [kinds]*bucket
	user, clientID string
	waits          *Waits // nil if the uses belong to no connection
}

// On returns the client for the uses of one connection, whose waits it records in w.
func (c *Client) On(w *Waits) *Client {
	if c == nil {
		return nil
	}
	on := *c
	on.waits = w
	return &on
}

// Client returns the buckets of a user's client under the quotas in an image. They are valid for half a minute.
func (l *Limiter) Client(im *metadata.Image, user, clientID string, now time.Time) *Client {
	c, limited := &Client{user: user, clientID: clientID}, false
	for _, e := range entities(user, clientID) {
		quotas := im.Config(metadata.ResourceQuota, e.Name())
		for k, name := range settings {
			text, ok := quotas[name]
			if !ok || c.buckets[k] != nil {
				continue
			}
			id := key{kind: Kind(k)}
			if e.User != "" {
				id.user = user
			}
			if e.ClientID != "" {
				id.clientID = clientID
			}
			c.buckets[k], limited = l.bucket(id, text, now), true
		}
	}
	if !limited {
		return nil
	}
	return c
}

// entities returns the entities whose quotas can apply to a client, in Kafka's order: the first one that has a quota decides.
func entities(user, clientID string) []metadata.QuotaEntity {
	const all = metadata.QuotaDefault
	var list []metadata.QuotaEntity
	for _, u := range [...]string{user, all, ""} {
		if clientID != "" {
			list = append(list, metadata.QuotaEntity{User: u, ClientID: clientID})
		}
		list = append(list, metadata.QuotaEntity{User: u, ClientID: all})
		if u != "" {
			list = append(list, metadata.QuotaEntity{User: u})
		}
	}
	return list
}

// Use counts n units of a kind, which may be negative after Reserve, and returns how long the client has to wait.
func (c *Client) Use(k Kind, n float64, now time.Time) time.Duration {
	if c == nil || c.buckets[k] == nil {
		return 0
	}
	if k == Produce && c.waits != nil {
		return c.waits.produce(c, n, now)
	}
	d, rate := c.buckets[k].use(n, now)
	if d > 0 && c.waits != nil {
		c.waits.extend(wait{kind: k, user: c.user, clientID: c.clientID, rate: rate, until: now.Add(d)})
	}
	return d
}

// Reserve counts a use that is about to begin and is estimated at n units, so that concurrent uses see it. If the client is over its quota,
// it counts nothing and returns how long that lasts. A huge estimate is counted in part, enough to exhaust the quota. The caller passes the
// difference between the actual use and taken to Use.
func (c *Client) Reserve(k Kind, n float64, now time.Time) (taken float64, wait time.Duration) {
	if c == nil || c.buckets[k] == nil {
		return 0, 0
	}
	return c.buckets[k].reserve(n, now)
}

// Burst returns how much the client may use at once if it has used nothing for a while, or false without a quota.
func (c *Client) Burst(k Kind) (n float64, limited bool) {
	if c == nil || c.buckets[k] == nil {
		return 0, false
	}
	a := c.buckets[k]
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.capacity(), true
}

// Connect counts a new connection from an address and returns how long it has to wait. ok is false if that is too long; then the
// connection is to be refused and does not count.
func (l *Limiter) Connect(im *metadata.Image, address string, now time.Time) (wait time.Duration, ok bool) {
	text, limited := connectQuota(im, address)
	if !limited {
		return 0, true
	}
	all := l.bucket(key{kind: connections, user: address}, text, now)
	if wait, _ = all.use(0, now); wait > maxConnectWait {
		return 0, false
	}
	wait, _ = all.use(1, now)
	return wait, true
}

// connectQuota returns the value of the quota for new connections from an address.
func connectQuota(im *metadata.Image, address string) (value string, limited bool) {
	for _, a := range [...]string{address, metadata.QuotaDefault} {
		quotas := im.Config(metadata.ResourceQuota, metadata.QuotaEntity{Address: a}.Name())
		if value, limited = quotas[metadata.QuotaConnections]; limited {
			return value, true
		}
	}
	return "", false
}

// bucket returns the bucket with a key, at the rate of a quota's value.
func (l *Limiter) bucket(id key, value string, now time.Time) *bucket {
	rate := parseRate(id.kind, value)
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.tidied) > forgetAfter {
		l.tidied = now
		for id, a := range l.buckets {
			if a.forgotten(now) {
				delete(l.buckets, id)
			}
		}
	}
	a := l.buckets[id]
	if a == nil && len(l.buckets) >= maxBuckets {
		id = key{kind: id.kind}
		a = l.buckets[id]
	}
	if a == nil {
		a = &bucket{kind: id.kind, rate: rate, at: now}
		a.tokens = a.capacity()
		l.buckets[id] = a
		return a
	}
	a.setRate(rate, now)
	return a
}
