package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
)

// This file limits pushes to followers that are out of sync (G5), as Kafka's replication throttles do. The leader enforces both its own rate and
// its share of the follower's. A push that has to wait is set aside, so that the stream and its other partitions continue.

const (
	// throttleEvery is how often waiting pushes are checked.
	throttleEvery = 50 * time.Millisecond
	// throttleBurst is for how long an unused rate is saved up.
	throttleBurst = 250 * time.Millisecond
)

// rates are the limits of the pushes to one follower of one partition, in bytes per second.
type rates struct{ leader, follower int64 }

var noRates = rates{unlimited, unlimited}

// bucket is a token bucket of bytes. A batch is never split, so the last one may overdraw it; the debt is paid at the rate of that time.
type bucket struct {
	bytes    float64
	filledMs int64
}

// fill adds what has accrued, and returns what may be sent.
func (b *bucket) fill(rate float64, nowMs int64) float64 {
	if b.filledMs > 0 {
		b.bytes = min(b.bytes+rate*float64(max(0, nowMs-b.filledMs))/1000, rate*throttleBurst.Seconds())
	}
	b.filledMs = max(b.filledMs, nowMs)
	return b.bytes
}

// throttles is the state of this node's throttles.
type throttles struct {
	image atomic.Pointer[metadata.Image] // the latest one
	wake  chan struct{}                  // capacity 1: pushes wait, or sources is outdated

	mu        sync.Mutex // guards the rest, and link.waits
	leader    bucket
	followers map[int32]*bucket // bound: nodes
	sources   map[int32][]int32 // see throttledSources
	sourcesOf *metadata.Image
	waiting   []*link // the longest wait first; bound: links
}

// available returns how many bytes may be pushed to a node now. mu is held.
func (t *throttles) available(node int32, r rates, nowMs int64) float64 {
	n := float64(unlimited)
	if r.leader != unlimited {
		n = t.leader.fill(float64(r.leader), nowMs)
	}
	if r.follower != unlimited {
		if t.followers[node] == nil {
			t.followers[node] = &bucket{}
		}
		n = min(n, t.followers[node].fill(float64(r.follower)/float64(max(1, len(t.sources[node]))), nowMs))
	}
	return n
}

// admit returns the size of the next push, at most maxBytes. If it returns 0, the link waits and is marked when it has its turn.
func (t *throttles) admit(l *link, r rates, maxBytes int, nowMs int64) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l.waits {
		return 0
	}
	n := t.available(l.node, r, nowMs)
	if n <= 0 || t.sourcesOf != t.image.Load() {
		poke(t.wake)
	}
	if n <= 0 {
		l.waits, t.waiting = true, append(t.waiting, l)
		return 0
	}
	return max(1, int(min(n, float64(maxBytes))))
}

// charge records a push that admit has allowed.
func (t *throttles) charge(node int32, r rates, bytes int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.leader != unlimited {
		t.leader.bytes -= float64(bytes)
	}
	if r.follower != unlimited {
		t.followers[node].bytes -= float64(bytes)
	}
}

// ratesOf returns the limits of pushes to a follower. There are none while records or an election may wait for it. mu is held.
func (r *Replica) ratesOf(l *link) rates {
	x := r.throttled.Load()
	if x == nil || r.leading == nil || r.leading.Awaits(l.node) || linkTo(r.links.Load(), l.node) != l {
		return noRates
	}
	follower, listed := x.followers[l.node]
	switch {
	case !listed:
		follower = unlimited
	case follower == asInItsFile:
		follower = l.lane.Load().fileRate.Load()
	}
	return rates{x.leader, follower}
}

// runThrottles gives waiting pushes their turns.
func (s *Set) runThrottles(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.throttles.wake:
		}
		s.throttles.countSources()
		if pause.For(ctx, throttleEvery) != nil {
			return
		}
		s.throttles.release(s.nowMs())
	}
}

// countSources updates the followers' shares.
func (t *throttles) countSources() {
	if im := t.image.Load(); im != t.sourcesOf { // only this goroutine changes it
		sources := throttledSources(im)
		t.mu.Lock()
		t.sources, t.sourcesOf = sources, im
		t.mu.Unlock()
	}
}

// release marks the links that are no longer throttled, and as many others as there are bytes for, in the order of their wait.
func (t *throttles) release(nowMs int64) {
	t.mu.Lock()
	waiting := t.waiting
	t.waiting = nil
	t.mu.Unlock()
	var rest []*link
	var ofLeader float64 // what the marked links will use
	ofFollower := map[int32]float64{}
	for _, l := range waiting {
		l.r.mu.Lock()
		r := l.r.ratesOf(l)
		from, _, pushes := l.r.nextOf(l.r.leading, l)
		l.r.mu.Unlock()
		t.mu.Lock()
		n := min(t.available(l.node, rates{r.leader, unlimited}, nowMs)-ofLeader, t.available(l.node, rates{unlimited, r.follower}, nowMs)-ofFollower[l.node])
		waits := pushes && n <= 0
		l.waits = waits
		t.mu.Unlock()
		if waits {
			rest = append(rest, l)
			continue
		}
		if pushes && r != noRates {
			n = min(n, float64(l.r.log.SizeFrom(from, int64(min(n, 1<<40))+1)))
			if r.leader != unlimited {
				ofLeader += n
			}
			if r.follower != unlimited {
				ofFollower[l.node] += n
			}
		}
		l.mark()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.waiting = append(rest, t.waiting...); len(t.waiting) > 0 {
		poke(t.wake)
	}
}
