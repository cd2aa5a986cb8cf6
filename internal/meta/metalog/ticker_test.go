package metalog

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestRestingLosesNoTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const every = 25 * time.Millisecond
		began, tick, ticks := time.Now(), newTicker(every), int64(0)
		for i, step := range []struct {
			ticks int64
			rest  bool
		}{{1, true}, {4, true}, {8, false}, {9, false}, {10, true}, {12, true}} {
			<-tick.timer.C
			if ticks += tick.slept() + 1; ticks != step.ticks || time.Since(began) != time.Duration(ticks)*every {
				t.Fatalf("wake-up %d: %d ticks after %v, want %d", i, ticks, time.Since(began), step.ticks)
			}
			tick.next(step.rest)
		}
	})
}
