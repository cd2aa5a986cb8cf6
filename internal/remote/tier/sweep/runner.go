package sweep

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controllerloop"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Lease is the time for which a check of the owner allows deleting, and Grace the time in which every upload to a deleted topic has ended.
const (
	Lease = 15 * time.Second
	Grace = time.Hour
)

const (
	firstRetry = time.Minute
	lastRetry  = time.Hour
	// longestSleep makes the runner notice a step of the clock.
	longestSleep = 10 * time.Minute
)

// Stats describes the sweeps of this process. The metadata has the last one of the cluster that was completed.
type Stats struct {
	Running bool
	// Sweeps and Failures count attempts. Objects and Bytes count what they have deleted.
	Sweeps, Failures, Objects, Bytes int64
	// Last is the result of the last attempt, Ended its end, and Err why it failed.
	Last  Result
	Ended time.Time
	Err   error
}

// Runner sweeps while its node is the controller. The end of a term ends its sweep.
type Runner struct {
	*controllerloop.Loop[struct{}]
	sweeper  *Sweeper
	interval time.Duration
	logger   *slog.Logger
	early    atomic.Bool // set by Soon, until a sweep that began later has succeeded

	mu    sync.Mutex // guards stats
	stats Stats
}

// NewRunner returns a Runner. Subscribe Apply and Lead to the metadata log, and call Run.
func NewRunner(s *Sweeper, interval time.Duration, logger *slog.Logger) *Runner {
	r := &Runner{sweeper: s, interval: interval, logger: logger}
	r.Loop = controllerloop.New(controllerloop.Options[struct{}]{Step: r.step, FirstRetry: firstRetry, LastRetry: min(lastRetry, interval)})
	return r
}

// Due returns when the next sweep is due. The interval counts from the last sweep in the metadata, so restarts neither skip nor repeat one. A
// claim begins a whole interval. Times far in the future come from a wrong clock, and do not count.
func Due(im *metadata.Image, interval time.Duration, now time.Time) time.Time {
	var last int64
	for _, ms := range []int64{im.Store().CreatedMs, im.Store().ClaimedMs, im.LastSweep().TimestampMs} {
		if ms <= now.Add(max(interval, time.Hour)).UnixMilli() {
			last = max(last, ms)
		}
	}
	return time.UnixMilli(last).Add(interval)
}

// Apply is a subscriber of the metadata log.
func (r *Runner) Apply(old, cur *metadata.Image, _ *metadata.Delta) {
	if old.Store() == nil && cur.Store() != nil {
		r.Wake()
	}
}

// Soon makes a sweep due now.
func (r *Runner) Soon() {
	r.early.Store(true)
	r.Wake()
}

// Stats returns the counts so far.
func (r *Runner) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stats
}

// step sweeps if that is due.
func (r *Runner) step(ctx context.Context, _ struct{}) (time.Duration, error) {
	im := r.sweeper.Cluster.Image()
	if im.Store() == nil {
		return controllerloop.UntilWoken, nil
	}
	now := time.UnixMilli(r.sweeper.NowMs())
	early := r.early.Swap(false)
	if wait := Due(im, r.interval, now).Sub(now); wait > 0 && !early {
		return min(wait, longestSleep), nil
	}
	err := r.sweep(ctx)
	if err != nil && early {
		r.early.Store(true)
	}
	return 0, err
}

func (r *Runner) sweep(ctx context.Context) error {
	r.mu.Lock()
	r.stats.Running = true
	r.mu.Unlock()

	result, err := r.sweeper.Sweep(ctx)

	r.mu.Lock()
	defer r.mu.Unlock()
	s := &r.stats
	s.Running, s.Objects, s.Bytes = false, s.Objects+result.Objects, s.Bytes+result.Bytes
	if err != nil && (ctx.Err() != nil || errors.Is(err, ErrNotNow)) {
		return err
	}
	s.Sweeps, s.Last, s.Ended, s.Err = s.Sweeps+1, result, time.Now(), err
	if err != nil {
		s.Failures++
		r.logger.Warn("cannot sweep the store", "objects", result.Objects, "error", err)
		return err
	}
	r.logger.Info("swept the store", "objects", result.Objects, "bytes", result.Bytes, "topics", result.Cleared)
	if result.Skipped > 0 {
		r.logger.Warn("the sweep has skipped topics or partitions", "count", result.Skipped, "reasons", result.Reasons)
	}
	return nil
}
