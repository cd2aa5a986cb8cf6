package metalog

import (
	"time"

	"github.com/chronik-io/chronik/internal/pause"
)

// restTicks is the number of ticks that share one wake-up while the core is settled.
const restTicks = 4

// ticker times the core's ticks. Only the owner uses it.
type ticker struct {
	timer   *time.Timer
	every   time.Duration
	wait    time.Duration // of the running timer
	resting bool
}

func newTicker(every time.Duration) *ticker {
	return &ticker{timer: time.NewTimer(every), every: every}
}

// next sets the timer. It ends at fixed times, so frequent calls do not postpone it.
func (t *ticker) next(rest bool) {
	period := t.every
	if t.resting = rest; rest {
		period *= restTicks
	}
	t.wait = pause.UntilTick(period)
	t.timer.Reset(t.wait)
}

// slept returns the number of ticks that were left out before the one that is due.
func (t *ticker) slept() int64 { return int64((t.wait - 1) / t.every) }
