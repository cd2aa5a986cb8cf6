package replica

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

// copier is a sender that uses all its credit, and a disk that takes a while.
type copier struct {
	intake
	sent    int64
	written int64 // bytes per second that are appended to what it copies
	landing [5]int64
}

// step moves time on by a period: what was sent five periods ago is durable, and new records are appended.
func (c *copier) step(period time.Duration, report bool) {
	c.durable += c.landing[0]
	copy(c.landing[:], c.landing[1:])
	n := min(c.granted-c.sent, c.demand.left)
	c.landing[len(c.landing)-1] = n
	c.sent += n
	grown := bytesIn(c.written, period)
	d := c.demand
	d.left, d.written = d.left-n+grown, grown
	if report {
		c.report(d, period)
	}
	c.demand.left = d.left
}

// TestBudget checks with random copies and loads that the bytes in flight are bounded, that no copy starves, and that each is faster
// than its partition is written, however long clients wait.
func TestBudget(t *testing.T) {
	const period = 20 * time.Millisecond
	for seed := range rounds.Of(uint64(500)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var b budget
		var copies []*copier
		for range 1 + rng.IntN(8) {
			c := &copier{written: rng.Int64N(20 << 20)}
			c.granted = streamLeast
			c.demand = demand{urgency: urgency(rng.IntN(3)), left: 1 + rng.Int64N(1<<30)}
			copies = append(copies, c)
		}
		slow, clients := rng.IntN(2) == 0, rng.IntN(3) > 0
		before := make([]int64, len(copies))
		for i := range 1000 {
			var streams []*intake
			inFlight, most := int64(0), int64(flightMost)
			for _, c := range copies {
				c.step(period, true)
				streams = append(streams, &c.intake)
				if c.demand.left > 0 {
					inFlight += c.inFlight()
					most += c.least()
				}
			}
			if inFlight > most {
				t.Fatalf("seed %d: %d bytes are in flight, at most %d may be", seed, inFlight, most)
			}
			wait := time.Duration(0)
			if clients {
				wait = time.Millisecond
				if slow && i > 10 {
					wait = time.Second
				}
			}
			b.grant(streams, period, wait, false)
			if i%100 != 99 {
				continue
			}
			for j, c := range copies {
				if moved := c.sent - before[j]; c.demand.left > 0 && moved < 100*bytesIn(c.written, period) {
					t.Fatalf("seed %d: copy %d moved %d bytes while %d were written to it", seed, j, moved, 100*bytesIn(c.written, period))
				}
				before[j] = c.sent
			}
		}
	}
}

func TestBudgetYieldsToClients(t *testing.T) {
	const period = 20 * time.Millisecond
	rate := func(b *budget, wait time.Duration, full bool) int64 {
		c := &copier{}
		c.granted, c.demand.left = streamLeast, 1<<40
		var before int64
		for i := range 1000 {
			c.step(period, true)
			b.grant([]*intake{&c.intake}, period, wait, full)
			if i == 499 { // the rate has adapted
				before = c.sent
			}
		}
		return perSecond(c.sent-before, 500*period)
	}
	var b budget
	rate(&b, time.Millisecond, false)
	if alone := rate(&budget{}, 0, false); alone < 120<<20 { // as much as one window of 16 MiB each 100 ms allows
		t.Errorf("%d bytes/s without clients", alone)
	}
	if slow := rate(&b, 50*time.Millisecond, false); slow > 8<<20 || slow < copyLeast/2 {
		t.Errorf("%d bytes/s while clients wait", slow)
	}
	if full := rate(&budget{}, time.Millisecond, true); full > 8<<20 {
		t.Errorf("%d bytes/s while the WAL is full", full)
	}
	if fast := rate(&b, time.Millisecond, false); fast < 100<<20 {
		t.Errorf("%d bytes/s beside clients that do not wait", fast)
	}
}

// A copy that doubles the time of commits from its first moment on slows down, unless it restores redundancy.
func TestBudgetComparesWithTheTimeBefore(t *testing.T) {
	const usual = 2 * time.Millisecond
	for _, u := range []urgency{urgentMove, urgentRedundant} {
		var b budget
		run := func(wait time.Duration, left int64) {
			for range 200 {
				b.grant([]*intake{{demand: demand{urgency: u, left: left}}}, creditEvery, wait, false)
			}
		}
		run(usual/10, 1<<30) // an earlier copy under a lighter load
		if run(usual, 0); b.rate != copyFirst {
			t.Errorf("the next copy would start at %d bytes/s", b.rate)
		}
		if run(2*usual, 1<<30); (b.rate < copyFirst) != (u == urgentMove) {
			t.Errorf("urgency %d: %d bytes/s", u, b.rate)
		}
	}
}

func TestBudgetLeavesLittleCreditOver(t *testing.T) {
	var b budget
	x := &intake{demand: demand{urgency: urgentMove, left: 1}}
	for range 100 {
		b.grant([]*intake{x}, creditEvery, 0, false)
	}
	if x.granted < copyWorth || x.granted > 2*copyWorth {
		t.Errorf("%d bytes granted for one", x.granted)
	}
}

// Waits that a move does not cause must not keep it at the lowest rate. It begins in period 0.
func TestBudgetIgnoresOtherCauses(t *testing.T) {
	const ms, minute = time.Millisecond, int(time.Minute / creditEvery)
	rng := rand.New(rand.NewPCG(1, 0))
	either := func(first bool, a, b time.Duration) time.Duration {
		if first {
			return a
		}
		return b
	}
	for _, c := range []struct {
		name string
		from int
		wait func(period int) time.Duration
	}{
		{"noise", -minute, func(int) time.Duration { return 1 + time.Duration(rng.ExpFloat64()*float64(3*ms)) }},
		{"stalls", -minute, func(int) time.Duration { return either(rng.IntN(20) == 0, 20*ms, ms) }},
		{"more load", -minute, func(i int) time.Duration { return either(i < 0, ms, 4*ms) }},
		{"a quick first commit", 0, func(i int) time.Duration { return either(i == 0, time.Microsecond, 2*ms) }},
		{"two records per second", 0, func(i int) time.Duration { return either(i%25 == 0, ms, 0) }},
	} {
		var b budget
		for i := c.from; i < 0; i++ {
			b.grant(nil, creditEvery, c.wait(i), false)
		}
		x := &intake{demand: demand{urgency: urgentMove, left: 1 << 50}}
		for i := range minute {
			b.grant([]*intake{x}, creditEvery, c.wait(i), false)
			x.durable = x.granted
		}
		if rate := perSecond(x.granted, time.Minute); rate < 10*copyLeast {
			t.Errorf("%s: %d MiB/s", c.name, rate>>20)
		}
	}
}

func TestIdleStreamHasCreditForOnePush(t *testing.T) {
	var c copies
	if granted := c.release(&intake{granted: copyWorth}, 2*copyWorth); granted <= 2*copyWorth {
		t.Errorf("%d bytes granted after %d were sent", granted, 2*copyWorth)
	}
}

func TestBudgetOutlastsShortPauses(t *testing.T) {
	var b budget
	b.observe(creditEvery, time.Millisecond, false)
	for pause := creditEvery; pause <= quietAgainAfter; pause += creditEvery {
		b.observe(creditEvery, 0, false)
		if unlimited := b.rate == copyMost; unlimited != (pause == quietAgainAfter) {
			t.Fatalf("%d bytes/s after a pause of %v", b.rate, pause)
		}
	}
}

func TestBudgetOrder(t *testing.T) {
	stream := func(u urgency, left int64) *intake {
		return &intake{granted: streamLeast, demand: demand{urgency: u, left: left}}
	}
	move, small, broken, internal := stream(urgentMove, 1<<30), stream(urgentMove, 1<<20), stream(urgentRedundant, 1<<32), stream(urgentInternal, 1<<33)
	b := budget{rate: copyFirst * 10, calm: time.Millisecond}
	all := []*intake{move, small, broken, internal}
	b.grant(append([]*intake(nil), all...), 20*time.Millisecond, time.Millisecond, false)
	got := func(x *intake) int64 { return x.granted - streamLeast }
	if got(internal) <= 10*got(broken) || got(broken) == 0 && got(small) > 0 {
		t.Errorf("granted: internal topic %d, below the replication factor %d, small move %d, large move %d", got(internal), got(broken), got(small), got(move))
	}
}
