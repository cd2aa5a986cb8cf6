package pause

import (
	"sync"
	"time"
)

// origin is a full minute of the wall clock, with a monotonic reading: nodes on one machine tick together, and a jump of the clock has
// no effect.
var origin = func() time.Time {
	now := time.Now()
	return now.Add(-time.Duration(now.UnixNano() % int64(time.Minute)))
}()

// UntilTick returns the time until the next multiple of period: more than 0, and at most period. Timers that end at such times share
// one wake-up of the process, which costs several context switches. Periods should therefore be multiples of 100 ms.
func UntilTick(period time.Duration) time.Duration {
	past := time.Since(origin) % period // negative under synctest
	return period - (past+period)%period
}

// Ticker is like time.Ticker, but ticks at the times of UntilTick. The first tick may come at once.
type Ticker struct {
	C <-chan struct{} // holds one tick; further ones are dropped

	mu      sync.Mutex // guards the rest
	timer   *time.Timer
	stopped bool
}

// NewTicker starts a ticker, which runs until Stop. period must be positive.
func NewTicker(period time.Duration) *Ticker {
	c := make(chan struct{}, 1)
	t := &Ticker{C: c}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer = time.AfterFunc(UntilTick(period), func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.stopped {
			return
		}
		t.timer.Reset(UntilTick(period))
		select {
		case c <- struct{}{}:
		default:
		}
	})
	return t
}

// Stop ends the ticks.
func (t *Ticker) Stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
	t.timer.Stop()
}
