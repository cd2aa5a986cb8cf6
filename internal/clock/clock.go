package clock

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// toleranceMs is how far clocks may differ, and how far one may step, without counting as wrong.
const toleranceMs = 30_000

// Members describes the cluster of a node.
type Members struct {
	// Connected are the other members that can be asked, in ascending order.
	Connected []int32
	// Single is set if there is no other member, and SoleVoter if no other member votes.
	Single, SoleVoter bool
}

// Options configures a Clock.
type Options struct {
	NodeID  int32
	Members func() Members
	// Read returns the OwnMs of another member. It returns when ctx ends, at the latest.
	Read func(ctx context.Context, node int32) (int64, error)
	// LastWriteMs is when the node last wrote to its disk before this start, or 0.
	LastWriteMs int64
	Logger      *slog.Logger
	// Skew is added to the machine's wall clock. It is nil except in tests.
	Skew func() time.Duration
}

// Clock is the guarded clock of a node. Its methods take a result of time.Now, and return Unix
// milliseconds. Now, StampMs and ExpiryMs of a nil Clock trust the machine's clock.
type Clock struct {
	o       Options
	started time.Time
	view    atomic.Pointer[view]
	wake    chan struct{} // bound 1: a signal

	// Only Check uses the rest.
	readings []reading // of other members, newest first
	readAt   time.Time
	jumped   time.Time // when the wall clock last jumped
	alone    time.Time // since when a node with other members has no reading; otherwise zero
	longOff  bool      // the node has started long after its last write
}

// view is the result of a check. It gives each clock as its origin: the time that it shows, minus
// the monotonic time since Clock.started. An origin changes only if its clock jumps or drifts.
type view struct {
	own, lower, upper int64 // this node's clock, and the two medians
	expires           bool
	troubles          []chronikapi.Trouble
}

// New returns a clock by which nothing expires until Check is called. Until then, the time of the
// last write takes the place of a clock that is behind it.
func New(o Options) *Clock {
	c := &Clock{o: o, started: time.Now(), wake: make(chan struct{}, 1)}
	own := c.OwnMs(c.started)
	c.longOff = o.LastWriteMs > 0 && own-o.LastWriteMs > longOff.Milliseconds()
	c.view.Store(&view{own: own, upper: max(own, o.LastWriteMs)})
	return c
}

// OwnMs returns the node's own clock, unguarded.
func (c *Clock) OwnMs(now time.Time) int64 {
	if c.o.Skew != nil {
		now = now.Add(c.o.Skew())
	}
	return now.UnixMilli()
}

func (c *Clock) elapsedMs(now time.Time) int64 { return now.Sub(c.started).Milliseconds() }

// Differ reports whether two clocks are too far apart for both to be right.
func Differ(aMs, bMs int64) bool { return max(aMs-bMs, bMs-aMs) > toleranceMs }

// StampMs returns the time to store with new data: the node's own, or the upper median if they
// differ (F13). It neither reads a clock nor allocates.
func (c *Clock) StampMs(now time.Time) int64 {
	if c == nil {
		return now.UnixMilli()
	}
	v := c.view.Load()
	own, upper := c.OwnMs(now), v.upper+c.elapsedMs(now)
	// A step forward counts as wrong only after a check: the monotonic clock stops in a suspend.
	if Differ(own, upper) && (own < upper || v.own-v.upper > toleranceMs) {
		return upper
	}
	return own
}

// Now returns the current StampMs. It has a monotonic reading unless it is corrected.
func (c *Clock) Now() time.Time {
	now := time.Now()
	if ms := c.StampMs(now); ms != now.UnixMilli() {
		return time.UnixMilli(ms)
	}
	return now
}

// ExpiryMs returns the time by which data expires (F13). While expiry waits it returns 0, at which
// nothing is old (F14, R14).
func (c *Clock) ExpiryMs(now time.Time) int64 {
	if c == nil {
		return now.UnixMilli()
	}
	v, own, elapsed := c.view.Load(), c.OwnMs(now), c.elapsedMs(now)
	if !v.expires || Differ(own, v.own+elapsed) {
		return 0
	}
	return min(own, v.lower+elapsed)
}

// Troubles returns the wrong clocks that this node sees, and why its expiry waits. The slice must
// not be changed.
func (c *Clock) Troubles() []chronikapi.Trouble { return c.view.Load().troubles }
