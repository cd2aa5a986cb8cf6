package pause

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTickersShareTheirTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		began := time.Now() // a full minute
		expect := func(tick *Ticker, want time.Duration) {
			t.Helper()
			if <-tick.C; time.Since(began) != want {
				t.Errorf("a tick at %v, want %v", time.Since(began), want)
			}
		}
		time.Sleep(30 * ms)
		fast := NewTicker(100 * ms)
		expect(fast, 100*ms)
		time.Sleep(7 * ms)
		slow := NewTicker(500 * ms)
		defer slow.Stop()
		expect(fast, 200*ms)
		expect(slow, 500*ms)
		time.Sleep(ms)
		expect(fast, 501*ms) // one of the three that were missed
		expect(fast, 600*ms)
		fast.Stop()
		if expect(slow, 1000*ms); len(fast.C) > 0 {
			t.Error("a tick after Stop")
		}
	})
}
