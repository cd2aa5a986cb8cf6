package quota

import (
	"strconv"
	"sync"
	"time"
)

// bucket is a token bucket. A token is one unit of its kind.
type bucket struct {
	maxWait time.Duration // 0: no bound

	mu     sync.Mutex // guards the fields below
	rate   float64    // per second
	tokens float64    // at the time at; negative if more was used than the quota allows
	at     time.Time
}

// parseRate returns the rate per second for the value of a quota, which the controller has checked.
func parseRate(k Kind, value string) float64 {
	v, err := strconv.ParseFloat(value, 64)
	if err != nil || v <= 0 {
		return 1
	}
	if k == Requests {
		return v / 100
	}
	return v
}

// capacity returns the number of tokens in a full bucket.
func (b *bucket) capacity() float64 { return b.rate * burst.Seconds() }

// refill adds the tokens for the time since the last use.
func (b *bucket) refill(now time.Time) {
	if d := now.Sub(b.at); d > 0 {
		b.tokens, b.at = min(b.tokens+b.rate*d.Seconds(), b.capacity()), now
	}
}

// use takes n tokens, or returns them if n is negative, and returns the time until the number of tokens is no longer negative.
func (b *bucket) use(n float64, now time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refill(now)
	b.tokens = min(b.tokens-n, b.capacity())
	if b.maxWait > 0 {
		b.tokens = max(b.tokens, -b.rate*b.maxWait.Seconds())
	}
	return b.wait()
}

// reserve takes n tokens, or at most one more than a full bucket has, unless the number of tokens is negative.
func (b *bucket) reserve(n float64, now time.Time) (taken float64, wait time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refill(now)
	if wait = b.wait(); wait > 0 {
		return 0, wait
	}
	taken = min(n, b.capacity()+1)
	b.tokens -= taken
	return taken, 0
}

// wait returns the time until the number of tokens is no longer negative.
func (b *bucket) wait() time.Duration {
	return time.Duration(min(max(-b.tokens/b.rate, 0), longestWait.Seconds()) * float64(time.Second))
}

// setRate changes the rate. The new rate also applies to tokens that the client already owes.
func (b *bucket) setRate(rate float64, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refill(now)
	b.rate = rate
	b.tokens = min(b.tokens, b.capacity())
	b.at = now // see forgotten
}

// forgotten reports whether the bucket was unused for long enough to be full, so that it can be deleted.
func (b *bucket) forgotten(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Sub(b.at) < forgetAfter {
		return false
	}
	return b.tokens+b.rate*now.Sub(b.at).Seconds() >= b.capacity()
}
