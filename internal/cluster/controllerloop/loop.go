// Package controllerloop runs background work while its node is the controller. A term is one period as the controller.
//
// Invariants:
//  1. Lead and Wake never wait for a step, so the subscribers of the metadata log may call them.
//  2. When Lead returns, the former term's context has ended, and Current has the new state, even before Run.
//  3. One step runs at a time: the first of a term waits for the last of the former one. It does not wait for the goroutines of Go.
//  4. A step follows each new term and each Wake. Those during a step cause one more.
//  5. There is no timer on other nodes, or after a step has returned UntilWoken.
//
// Concurrency: Run owns the goroutine of the steps. Calls of Lead must not overlap. The other methods may be called from any goroutine.
package controllerloop

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/pause"
)

// UntilWoken is the result of a step after which nothing is due.
const UntilWoken time.Duration = math.MaxInt64

// Options describe the work of a Loop. T is the state of one term. Only Step is required.
type Options[T any] struct {
	// Begin returns the state of a new term. ctx ends with the term, or with Run. Lead calls it, so it must not wait.
	Begin func(ctx context.Context, epoch uint64) T
	// Step does what is due, and returns the time until the next step. ctx is the term's. Step reports its errors itself.
	Step func(ctx context.Context, state T) (next time.Duration, err error)
	// FirstRetry replaces next after an error. It doubles up to LastRetry, until a step succeeds or the term ends. Wake cuts it short.
	// A Step that can fail needs both.
	FirstRetry, LastRetry time.Duration
	// Spacing is the least time between two steps, even with Wake.
	Spacing time.Duration
	// Finish lets a step outlast its term: its context ends only with Run.
	Finish bool
	// Idle is called in place of Step while this node is not the controller.
	Idle func()
}

// Loop takes the steps of one kind of work.
type Loop[T any] struct {
	o    Options[T]
	life context.Context // ends with Run
	stop context.CancelFunc
	wake chan struct{}           // bound 1; further signals add nothing
	term atomic.Pointer[term[T]] // nil unless this node is the controller

	mu      sync.Mutex // orders Go and the end of Run
	running sync.WaitGroup
}

type term[T any] struct {
	ctx   context.Context
	end   context.CancelFunc
	state T
	retry time.Duration // the pause after the last step if that has failed; only Run uses it
}

// New returns a Loop. Subscribe Lead to the role of the metadata log, and call Run once.
func New[T any](o Options[T]) *Loop[T] {
	l := &Loop[T]{o: o, wake: make(chan struct{}, 1)}
	l.life, l.stop = context.WithCancel(context.Background())
	return l
}

// Lead ends the current term, and begins another if leads is set.
func (l *Loop[T]) Lead(leads bool, epoch uint64) {
	if old := l.term.Swap(nil); old != nil {
		old.end()
	}
	if leads {
		t := &term[T]{}
		if t.ctx, t.end = context.WithCancel(l.life); l.o.Begin != nil {
			t.state = l.o.Begin(t.ctx, epoch)
		}
		l.term.Store(t)
	}
	l.Wake()
}

// Wake orders a step.
func (l *Loop[T]) Wake() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Current returns the state of the current term, or metalog.ErrNotController.
func (l *Loop[T]) Current() (state T, err error) {
	if t := l.term.Load(); t != nil && t.ctx.Err() == nil {
		return t.state, nil
	}
	return state, metalog.ErrNotController
}

// Go calls fn on a goroutine that Run waits for. fn must return when its term ends. It is not called once Run is ending.
func (l *Loop[T]) Go(fn func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.life.Err() == nil {
		l.running.Go(fn)
	}
}

// Run takes steps until ctx ends, which also ends the term. It returns nil.
func (l *Loop[T]) Run(ctx context.Context) error {
	defer context.AfterFunc(ctx, l.stop)()
	for due := (<-chan time.Time)(nil); l.await(ctx, due); {
		due = l.step(ctx)
	}
	l.mu.Lock()
	l.stop()
	l.mu.Unlock()
	l.running.Wait()
	return nil
}

// await waits until a step is due. It returns false if ctx has ended.
func (l *Loop[T]) await(ctx context.Context, due <-chan time.Time) bool {
	select {
	case <-l.wake:
	case <-due:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// step takes one step, and returns the timer of the next, or nil.
func (l *Loop[T]) step(run context.Context) (due <-chan time.Time) {
	t := l.term.Load()
	if t == nil {
		if l.o.Idle != nil {
			l.o.Idle()
		}
		return nil
	}
	ctx := t.ctx
	if l.o.Finish {
		ctx = run
	}
	next, err := l.o.Step(ctx, t.state)
	if err == nil {
		t.retry = 0
	} else {
		t.retry = min(max(2*t.retry, l.o.FirstRetry), l.o.LastRetry)
		next = t.retry
	}
	if next != UntilWoken {
		due = time.After(next)
	}
	_ = pause.For(run, l.o.Spacing)
	return due
}
