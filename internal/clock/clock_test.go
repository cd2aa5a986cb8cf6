package clock

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const (
	year  = 365 * 24 * time.Hour
	down  = time.Duration(-1) // as a skew: the member is connected, but does not answer
	waits = time.Duration(-2) // as the time for expiry
)

// rig runs the clock of node 0, whose skew is the first.
type rig struct {
	*Clock
	t     *testing.T
	skews []atomic.Int64
	reads atomic.Int64
}

func start(t *testing.T, soleVoter bool, off time.Duration, skews ...time.Duration) *rig {
	r, m := &rig{t: t, skews: make([]atomic.Int64, len(skews))}, Members{Single: len(skews) == 1, SoleVoter: soleVoter}
	for i, skew := range skews {
		if r.set(i, skew); i > 0 {
			m.Connected = append(m.Connected, int32(i))
		}
	}
	r.Clock = New(Options{Members: func() Members { return m }, LastWriteMs: time.Now().Add(-off).UnixMilli(), Logger: slog.New(slog.DiscardHandler),
		Skew: func() time.Duration { return time.Duration(r.skews[0].Load()) },
		Read: func(ctx context.Context, node int32) (int64, error) {
			r.reads.Add(1)
			skew := time.Duration(r.skews[node].Load())
			if skew == down {
				<-ctx.Done()
			}
			return time.Now().Add(skew).UnixMilli(), ctx.Err()
		}})
	r.want(0, max(skews[0], -off), waits, "")
	r.Check(t.Context())
	go func() { _ = r.Run(t.Context()) }()
	return r
}

func (r *rig) set(node int, skew time.Duration) { r.skews[node].Store(int64(skew)) }

// want checks, after some time, how far both times are ahead of the true one.
func (r *rig) want(after, stamp, expiry time.Duration, troubles string) {
	r.t.Helper()
	time.Sleep(after)
	synctest.Wait()
	gotExpiry := waits
	if ms := r.ExpiryMs(time.Now()); ms != 0 {
		gotExpiry = time.Until(time.UnixMilli(ms))
	}
	var got []string
	for _, t := range r.Troubles() {
		got = append(got, fmt.Sprint(t.Cause, ":", t.NodeID))
	}
	if gotStamp := time.Until(r.Now()); gotStamp != stamp || gotExpiry != expiry || strings.Join(got, " ") != troubles {
		r.t.Errorf("stamp %v, expiry %v, troubles %v; want %v, %v, [%s]", gotStamp, gotExpiry, got, stamp, expiry, troubles)
	}
}

func TestMedians(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start(t, false, year, 0, 0, 0).want(0, 0, 0, "")
		start(t, false, 0, 20*time.Second, 0, 0).want(0, 20*time.Second, 0, "")
		start(t, false, 0, year, 0, 0).want(0, 0, 0, "clock-wrong:0")
		start(t, false, 0, -year, 0, 0).want(0, 0, -year, "clock-wrong:0")
		start(t, false, 0, 0, year, -year).want(0, 0, 0, "clock-wrong:2 clock-wrong:1")
		start(t, false, 0, 0, year, year).want(0, year, 0, "clock-wrong:0")
		start(t, false, 0, year, 0, down).want(0, year, 0, "clocks-differ:0")
		start(t, false, 0, -year, 0, down).want(0, 0, -year, "clocks-differ:1")
	})
}

func TestJumpPausesExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, jump := range []time.Duration{year, -year} {
			r := start(t, false, 0, 0, 0, 0)
			r.set(0, jump)
			r.want(0, max(jump, 0), waits, "") // before the next check
			r.want(time.Hour, 0, waits, "clock-wrong:0 clock-jumped:0")
			r.want(time.Second, 0, min(jump, 0), "clock-wrong:0")
			r.set(0, 0)
			r.want(0, 0, waits, "clock-wrong:0")
			r.want(time.Hour+time.Second, 0, 0, "")
		}
		r := start(t, false, 0, 0, 0, 0)
		for node := range 3 { // a broken time server, or a suspended laptop
			r.set(node, year)
		}
		r.want(time.Hour, year, waits, "clock-jumped:0")
		r.want(time.Second, year, year, "")
	})
}

func TestWithoutASecondClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, false, 0, -year, down, down)
		r.want(0, 0, waits, "")
		r.want(2*time.Hour, 0, waits, "clock-alone:0")

		r = start(t, false, 0, 0, 0, year)
		r.set(1, down)
		r.want(50*time.Minute, 0, 0, "clock-wrong:2") // the last reading still counts
		r.set(2, down)
		r.want(2*time.Hour, year, waits, "clock-alone:0") // the last upper median stays: a late stamp deletes nothing
		r.set(1, 0)
		r.want(5*time.Second, 0, 0, "")
	})
}

func TestSoleVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start(t, true, 23*time.Hour, 0).want(0, 0, 0, "")
		start(t, true, year/12, 0, 0).want(0, 0, 0, "")
		for trouble, skews := range map[string][]time.Duration{"long-off:0": {0}, "clock-alone:0": {0, down}} {
			r := start(t, true, year/12, skews...)
			r.want(290*time.Second, 0, waits, trouble)
			r.want(20*time.Second, 0, 0, "")
		}
	})
}

func TestCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, false, 0, make([]time.Duration, 30)...)
		r.want(90*time.Second, 0, 0, "")
		r.Wake()
		if synctest.Wait(); r.reads.Load() != 3*maxReadings {
			t.Errorf("%d readings at the start, after a minute, and for a connection", r.reads.Load())
		}
	})
}

func BenchmarkStampMs(b *testing.B) {
	c, now := New(Options{}), time.Now()
	for b.Loop() {
		c.StampMs(now)
	}
}
