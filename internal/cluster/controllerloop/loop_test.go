package controllerloop

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/pause"
)

// rig is a loop whose state is the epoch. It records each step as EPOCH@SECOND, with epoch 0 for Idle.
type rig struct {
	*Loop[uint64]
	t    *testing.T
	stop func() // ends Run, and waits for it

	mu    sync.Mutex // guards steps
	steps []string
}

func run(t *testing.T, o Options[uint64], test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r, began, step := &rig{t: t}, time.Now(), o.Step
		record := func(epoch uint64) {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.steps = append(r.steps, fmt.Sprintf("%d@%.0f", epoch, time.Since(began).Seconds()))
		}
		o.Begin, o.Idle = func(_ context.Context, epoch uint64) uint64 { return epoch }, func() { record(0) }
		o.Step = func(ctx context.Context, epoch uint64) (time.Duration, error) {
			record(epoch)
			return step(ctx, epoch)
		}
		r.Loop = New(o)
		r.Lead(true, 1)
		r.wantTerm(1)
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() { _ = r.Run(ctx) })
		r.stop = func() { cancel(); wg.Wait() }
		defer r.stop()
		test(r)
	})
}

// after lets seconds pass, and checks the steps since its last call.
func (r *rig) after(seconds time.Duration, want string) {
	r.t.Helper()
	time.Sleep(seconds * time.Second)
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if got := strings.Join(r.steps, " "); got != want {
		r.t.Errorf("steps %q, want %q", got, want)
	}
	r.steps = nil
}

func (r *rig) wantTerm(want uint64) {
	r.t.Helper()
	if got, err := r.Current(); got != want || errors.Is(err, metalog.ErrNotController) != (want == 0) {
		r.t.Errorf("term %d (%v), want %d", got, err, want)
	}
}

func TestLosingAndRegainingLeadership(t *testing.T) {
	run(t, Options[uint64]{Step: func(context.Context, uint64) (time.Duration, error) { return 10 * time.Second, nil }}, func(r *rig) {
		r.after(15, "1@0 1@10")
		r.Lead(false, 1)
		r.wantTerm(0)
		r.after(85, "0@15")
		r.Wake()
		r.after(100, "0@100")
		r.Lead(true, 2)
		r.wantTerm(2)
		r.after(15, "2@200 2@210")
		r.stop()
		r.wantTerm(0)
		r.Lead(true, 3)
		r.wantTerm(0)
	})
}

// A step takes 60 s, or less if it is interrupted, and 5 s more to return. Two terms begin meanwhile.
func TestANewTermWaitsForTheLastStep(t *testing.T) {
	slow := func(ctx context.Context, _ uint64) (time.Duration, error) {
		_ = pause.For(ctx, time.Minute)
		time.Sleep(5 * time.Second)
		return UntilWoken, nil
	}
	for finish, want := range map[bool]string{false: "3@15", true: "3@65"} {
		run(t, Options[uint64]{Step: slow, Finish: finish}, func(r *rig) {
			r.after(10, "1@0")
			r.Lead(true, 2)
			r.Lead(true, 3)
			r.wantTerm(3)
			r.after(60, want)
			began := time.Now()
			if r.stop(); time.Since(began) != 5*time.Second {
				r.t.Errorf("Run has returned after %v", time.Since(began))
			}
		})
	}
}

func TestRetriesDoubleUntilASuccessOrANewTerm(t *testing.T) {
	steps := 0
	run(t, Options[uint64]{FirstRetry: time.Second, LastRetry: 4 * time.Second, Step: func(context.Context, uint64) (time.Duration, error) {
		if steps++; steps == 6 {
			return 10 * time.Second, nil
		}
		return UntilWoken, io.EOF
	}}, func(r *rig) {
		r.after(12, "1@0 1@1 1@3 1@7 1@11")
		r.Wake()
		r.after(14, "1@12 1@22 1@23 1@25")
		r.Lead(true, 2)
		r.after(3, "2@26 2@27 2@29")
	})
}

func TestWakesShareAStep(t *testing.T) {
	run(t, Options[uint64]{Spacing: 10 * time.Second, Step: func(context.Context, uint64) (time.Duration, error) { return UntilWoken, nil }}, func(r *rig) {
		r.after(1, "1@0")
		r.Wake()
		r.Wake()
		r.after(3600, "1@10")
	})
}

func TestOnlyRunWaitsForGoroutines(t *testing.T) {
	run(t, Options[uint64]{Step: func(context.Context, uint64) (time.Duration, error) { return UntilWoken, nil }}, func(r *rig) {
		began := time.Now()
		r.Go(func() { time.Sleep(time.Minute) })
		r.after(1, "1@0")
		r.Lead(true, 2)
		r.after(1, "2@1")
		if r.stop(); time.Since(began) != time.Minute {
			r.t.Errorf("Run has returned after %v", time.Since(began))
		}
		r.Go(func() { r.t.Error("a goroutine begins after Run") })
	})
}
