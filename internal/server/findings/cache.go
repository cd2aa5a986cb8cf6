package findings

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/meta/survey"
)

const (
	// reuseFor is how long after the end of a survey no new one starts.
	reuseFor = 5 * time.Second
	// scrapeWait is how long after the start of a survey scrapes wait for it. Then they get the verdict before.
	scrapeWait = time.Second
	// maxAge is the age at which a verdict is no longer reported. It allows for scrapes that are two minutes apart.
	maxAge = 150 * time.Second
)

// cache runs surveys on demand, and keeps the last verdict.
type cache struct {
	survey func(context.Context) survey.Verdict
	logger *slog.Logger
	ctx    context.Context // ends with close
	cancel context.CancelFunc
	failed sync.Once // the log gets only the first panic

	mu      sync.Mutex // guards the fields below
	running *run       // nil if none runs
	last    *run       // nil until one has ended
}

// run is one survey. verdict and ended are set before done is closed.
type run struct {
	began, ended time.Time
	verdict      survey.Verdict
	done         chan struct{}
}

func newCache(fn func(context.Context) survey.Verdict, logger *slog.Logger) *cache {
	ctx, cancel := context.WithCancel(context.Background())
	return &cache{survey: fn, logger: logger, ctx: ctx, cancel: cancel}
}

// get returns the latest survey that has ended, or nil if there is no recent one.
func (c *cache) get() *run {
	if r := c.refresh(); r != nil {
		select {
		case <-r.done:
		case <-time.After(time.Until(r.began.Add(scrapeWait))):
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last == nil || time.Since(c.last.began) > maxAge || c.ctx.Err() != nil {
		return nil
	}
	return c.last
}

// refresh starts a survey if one is due, and returns the one that runs, if any.
func (c *cache) refresh() *run {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running == nil && c.ctx.Err() == nil && (c.last == nil || time.Since(c.last.ended) >= reuseFor) {
		c.running = &run{began: time.Now(), verdict: survey.NoVerdict(), done: make(chan struct{})}
		go c.complete(c.running)
	}
	return c.running
}

// complete runs a survey. A judge that panics at an answer must not end the node: every node would get the same answer.
func (c *cache) complete(r *run) {
	defer func() {
		if p := recover(); p != nil {
			c.failed.Do(func() { c.logger.Error("cannot judge the cluster for the metrics", "error", p) })
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		r.ended, c.last, c.running = time.Now(), r, nil
		close(r.done)
	}()
	r.verdict = c.survey(c.ctx)
}

// close interrupts a running survey and waits for its end.
func (c *cache) close() {
	c.cancel()
	if r := c.refresh(); r != nil {
		<-r.done
	}
}
