package quota

import (
	"strconv"
	"sync"
	"time"
)

// bucket is a token bucket. A token is one unit of its kind.
type bucket struct {
	kind Kind

	mu     sync.Mutex // guards the fields below
	rate   float64    // per second
	tokens float64    // at the time at; negative if more was used than the quota allows
	at     time.Time

	// Only for Produce.
	waiters int     // open connections whose last request had to wait
	excess  float64 // debt that the bound has taken off tokens; only the waiters pay it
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
		tokens := b.tokens + b.rate*d.Seconds()
		b.tokens = min(tokens, b.capacity())
		b.excess = max(b.excess-(tokens-b.tokens), 0)
		b.at = now
	}
}

// take takes n tokens, or returns them if n is negative. It returns how many it forgave because
// the debt is bounded.
func (b *bucket) take(n float64) (forgiven float64) {
	least := -b.rate * b.kind.maxDebt().Seconds()
	if b.kind.admitted() {
		least -= max(n, 0)
	}
	tokens := min(b.tokens-n, b.capacity())
	b.tokens = max(tokens, min(least, b.tokens))
	return b.tokens - tokens
}

// use takes n tokens, or returns them if n is negative. It returns the time until the number of
// tokens is no longer negative, and the rate.
func (b *bucket) use(n float64, now time.Time) (wait time.Duration, rate float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refill(now)
	b.take(n)
	return b.wait(), b.rate
}

// produce is use for n bytes that a connection has produced. unpaid is n, plus the bytes that the
// connection is still waiting for. counted says whether it is one of the waiters. Afterwards it is
// one if it has to wait.
func (b *bucket) produce(n, unpaid float64, counted bool, now time.Time) (wait time.Duration, rate float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refill(now)
	b.excess += b.take(n)
	if b.wait() == 0 {
		if counted {
			b.dropWaiter()
		}
		return 0, b.rate
	}
	if !counted {
		b.waiters++
	}
	debt := -b.tokens
	share := unpaid * float64(b.waiters)
	return b.timeFor(min(max(debt, share), debt+b.excess)), b.rate
}

// leave removes a waiter, and forgives the excess of the bytes that it has not paid.
func (b *bucket) leave(unpaid float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.excess = max(b.excess-unpaid, 0)
	b.dropWaiter()
}

func (b *bucket) dropWaiter() {
	b.waiters--
	if b.waiters == 0 {
		b.excess = 0
	}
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
func (b *bucket) wait() time.Duration { return b.timeFor(-b.tokens) }

// timeFor returns the time in which the bucket gains n tokens.
func (b *bucket) timeFor(n float64) time.Duration {
	return time.Duration(min(max(n/b.rate, 0), longestWait.Seconds()) * float64(time.Second))
}

// rescale returns what becomes of a wait when the rate of its quota changes. A rate of 0 stands
// for no quota. A lower rate extends the wait at most to the bound of the debt.
func rescale(k Kind, wait time.Duration, from, to float64) time.Duration {
	if to == 0 {
		return 0
	}
	return time.Duration(min(float64(wait)*from/to, float64(max(wait, k.maxDebt()))))
}

// setRate changes the rate. The new rate also applies to tokens that the client already owes.
func (b *bucket) setRate(rate float64, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refill(now)
	if rate < b.rate {
		b.tokens = max(b.tokens, -rate*rescale(b.kind, b.wait(), b.rate, rate).Seconds())
		b.excess *= rate / b.rate
	}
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
	return b.tokens+b.rate*now.Sub(b.at).Seconds() >= b.capacity()+b.excess
}
