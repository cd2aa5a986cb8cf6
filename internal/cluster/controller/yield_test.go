package controller

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// yieldFixture is a partition with three replicas and min.insync.replicas 2, and a controller with a clock and heartbeats that the test sets.
type yieldFixture struct {
	t    *testing.T
	c    *Controller
	log  *memoryLog
	now  time.Time
	live Liveness
}

func newYieldFixture(t *testing.T) *yieldFixture {
	f := &yieldFixture{t: t, now: time.UnixMilli(1000), live: Liveness{Heartbeats: map[int32]time.Time{}, FastCommits: true}}
	f.c, f.log = trio(t, "2")
	f.c.now, f.c.liveness = func() time.Time { return f.now }, func() Liveness { return f.live }
	f.beat(0, 1, 2, 3)
	return f
}

// beat advances the clock, and then receives heartbeats.
func (f *yieldFixture) beat(d time.Duration, brokers ...int32) {
	f.now = f.now.Add(d)
	for _, id := range brokers {
		f.live.Heartbeats[id] = f.now
	}
}

func (f *yieldFixture) yieldTo(id int32) metadata.ISRChange {
	ch := proposal(f.log, theOne(f.log).ISR...)
	ch.Yield, ch.To = true, id
	return ch
}

func (f *yieldFixture) expect(what string, ch metadata.ISRChange, want error) {
	f.t.Helper()
	expect(f.t, what, change(f.t, f.c, f.log, ch), want)
}

// yield lets the leader yield with all conditions met.
func (f *yieldFixture) yield(to int32) {
	f.t.Helper()
	f.expect("before the heartbeats", f.yieldTo(to), ErrYieldUndecided)
	f.beat(time.Second/2, 1, 2, 3)
	f.expect("after the heartbeats", f.yieldTo(to), nil)
}

func TestYieldKeepsTheFormerLeaderInTheISR(t *testing.T) {
	f := newYieldFixture(t)
	f.yield(3)
	wantPartition(t, "3 leads", theOne(f.log), 3, []int32{1, 2, 3}, nil)
}

// A refusal raises the partition epoch, so that no late copy of the proposal is accepted.
func TestYieldRefusals(t *testing.T) {
	for name, prepare := range map[string]func(f *yieldFixture, ch *metadata.ISRChange){
		"the successor is silent":   func(f *yieldFixture, _ *metadata.ISRChange) { f.beat(yieldWithin, 1, 3) },
		"another replica is silent": func(f *yieldFixture, _ *metadata.ISRChange) { f.beat(yieldWithin, 1, 2) },
		"commits are slow":          func(f *yieldFixture, _ *metadata.ISRChange) { f.beat(yieldWithin, 1, 2, 3); f.live.FastCommits = false },
		"it is withdrawn":           func(f *yieldFixture, ch *metadata.ISRChange) { f.beat(time.Millisecond, 1, 2, 3); ch.Withdrawn = true },
	} {
		t.Run(name, func(t *testing.T) {
			f := newYieldFixture(t)
			late, ch := f.yieldTo(2), f.yieldTo(2)
			f.expect("at first", ch, ErrYieldUndecided)
			prepare(f, &ch)
			f.expect("then", ch, ErrYieldRefused)
			f.live.FastCommits = true
			f.beat(time.Second, 1, 2, 3)
			f.expect("a late copy", late, ErrStalePartitionEpoch)
			wantPartition(t, "nothing moves", theOne(f.log), 1, []int32{1, 2, 3}, nil)
		})
	}
}

func TestYieldNeedsReplicasInService(t *testing.T) {
	f := newYieldFixture(t)
	fence(t, f.c, f.log, 3)
	f.expect("at first", f.yieldTo(2), ErrYieldUndecided)
	f.beat(yieldWithin, 1, 2, 3)
	f.expect("with heartbeats of a fenced broker", f.yieldTo(2), ErrYieldRefused)
}

func TestYieldsOncePerMinuteUnlessTheCutHasHealed(t *testing.T) {
	f := newYieldFixture(t)
	f.yield(2)
	f.beat(yieldEvery - time.Second)
	f.expect("within a minute", f.yieldTo(1), ErrYieldRefused)
	f.beat(time.Second)
	f.yield(3)
	f.expect("2 leaves", proposal(f.log, 1, 3), nil)
	f.expect("while the cut lasts", f.yieldTo(1), ErrYieldRefused)
	f.expect("2 rejoins", proposal(f.log, 1, 2, 3), nil)
	f.yield(1)
}
