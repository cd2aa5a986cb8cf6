package quota

import (
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Waits records why one connection has to wait, so that a changed quota can change the wait. The
// zero value is ready to use. The connection must call Close.
type Waits struct {
	mu   sync.Mutex // guards list; before the mutex of a bucket
	list []wait     // at most one of each kind
}

// wait is the last wait of a connection because of one kind of quota.
type wait struct {
	kind           Kind
	user, clientID string  // user is the address for the kind connections
	rate           float64 // of the quota that caused the wait; 0 if there is none
	until          time.Time

	// Only for Produce: the bucket that counts the connection as a waiter, and the bytes that the
	// connection waits for.
	bucket *bucket
	bytes  float64
}

// find returns the wait of a kind, or nil. The caller holds mu.
func (w *Waits) find(k Kind) *wait {
	for i := range w.list {
		if w.list[i].kind == k {
			return &w.list[i]
		}
	}
	return nil
}

// extend records a wait, unless one of its kind lasts longer.
func (w *Waits) extend(next wait) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if last := w.find(next.kind); last == nil {
		w.list = append(w.list, next)
	} else if last.until.Before(next.until) {
		*last = next
	}
}

// produce counts n bytes that the connection has produced for a client, and returns its wait.
func (w *Waits) produce(c *Client, n float64, now time.Time) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	b := c.buckets[Produce]
	next := wait{kind: Produce, user: c.user, clientID: c.clientID, bucket: b, bytes: n}
	last := w.find(Produce)
	counted := last != nil && last.bucket == b
	if counted && last.until.After(now) { // the requests were read together
		next.bytes += last.bytes
	} else if last != nil && !counted {
		last.leave(now)
	}
	d, rate := b.produce(n, next.bytes, counted, now)
	w.list = slices.DeleteFunc(w.list, func(e wait) bool { return e.kind == Produce })
	if d > 0 {
		next.rate = rate
		next.until = now.Add(d)
		w.list = append(w.list, next)
	}
	return d
}

// leave ends the connection's part in a bucket. Bytes that it was still waiting for are forgiven.
func (e *wait) leave(now time.Time) {
	if e.bucket == nil {
		return
	}
	if !e.until.After(now) {
		e.bytes = 0
	}
	e.bucket.leave(e.bytes)
	e.bucket = nil
}

// AddMutations records a wait of d that the controller has imposed on a user's client.
func (w *Waits) AddMutations(im *metadata.Image, user, clientID string, d time.Duration, now time.Time) {
	w.add(im, wait{kind: Mutations, user: user, clientID: clientID}, d, now)
}

// AddConnect records a wait of d that Limiter.Connect has returned for an address.
func (w *Waits) AddConnect(im *metadata.Image, address string, d time.Duration, now time.Time) {
	w.add(im, wait{kind: connections, user: address}, d, now)
}

func (w *Waits) add(im *metadata.Image, e wait, d time.Duration, now time.Time) {
	if d > 0 {
		e.rate = e.rateIn(im)
		e.until = now.Add(d)
		w.extend(e)
	}
}

// rateIn returns the rate of the quota that applies to the wait in an image, or 0 if there is none.
func (e *wait) rateIn(im *metadata.Image) float64 {
	if e.kind == connections {
		if text, limited := connectQuota(im, e.user); limited {
			return parseRate(connections, text)
		}
		return 0
	}
	for _, entity := range entities(e.user, e.clientID) {
		if text, limited := im.Config(metadata.ResourceQuota, entity.Name())[settings[e.kind]]; limited {
			return parseRate(e.kind, text)
		}
	}
	return 0
}

// Revise applies the quotas in an image to the waits. It returns how long the connection still has
// to wait, and whether a quota that it was waiting for has changed.
func (w *Waits) Revise(im *metadata.Image, now time.Time) (left time.Duration, changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.list {
		e := &w.list[i]
		d := e.until.Sub(now)
		if d <= 0 {
			continue
		}
		if rate := e.rateIn(im); rate != e.rate {
			d = rescale(e.kind, d, e.rate, rate)
			e.rate = rate
			e.until = now.Add(d)
			changed = true
		}
		left = max(left, d)
	}
	return left, changed
}

// Close ends the waits of a connection that has closed.
func (w *Waits) Close(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.list {
		w.list[i].leave(now)
	}
	w.list = nil
}
