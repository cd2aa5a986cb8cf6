package claim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// Options configure a Runner.
type Options struct {
	// Claimer is copied for each plan and claim, with a Progress of the Runner.
	Claimer Claimer
	// Exclusively runs fn while no backup does.
	Exclusively func(ctx context.Context, fn func() error) error
	// Claimed is called after a claim, also one that has failed.
	Claimed func()
	Logger  *slog.Logger
}

// Runner plans and claims for the tool, one attempt at a time.
type Runner struct {
	o    Options
	next chan *attempt // bound 1: only the last of attempts can be unfinished

	mu       sync.Mutex // guards attempts, and their answers
	attempts []*attempt
}

type attempt struct {
	request chronikapi.ClaimStoreRequest
	author  metadata.Author
	answer  chronikapi.ClaimStoreResponse
	err     error
}

// mostAttempts is how many attempts are remembered for their clients.
const mostAttempts = 8

// NewRunner returns a Runner. Call Run.
func NewRunner(o Options) *Runner { return &Runner{o: o, next: make(chan *attempt, 1)} }

// Claim begins an attempt, or returns its state.
func (r *Runner) Claim(ctx context.Context, req *chronikapi.ClaimStoreRequest) (*chronikapi.ClaimStoreResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := slices.IndexFunc(r.attempts, func(a *attempt) bool { return a.request.Attempt == req.Attempt }); i >= 0 {
		a := r.attempts[i]
		if errors.Is(a.err, metalog.ErrNotController) { // the request is repeated, here if this node is elected again
			r.attempts = slices.Delete(r.attempts, i, i+1)
		}
		return new(a.answer), a.err
	}
	waiting := chronikapi.ClaimStoreResponse{State: chronikapi.ClaimRunning, Progress: "waiting for other work on the store"}
	if n := len(r.attempts); n == 0 || r.attempts[n-1].answer.State != chronikapi.ClaimRunning {
		a := &attempt{request: *req, author: metalog.AuthorOf(ctx), answer: waiting}
		r.attempts = append(r.attempts[max(0, n+1-mostAttempts):], a)
		r.next <- a
	}
	return &waiting, nil
}

// Run returns when ctx ends.
func (r *Runner) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case a := <-r.next:
			state, plan, err := r.run(metalog.WithAuthor(ctx, a.author), a)
			if errors.Is(err, ErrOwned) {
				state, err = chronikapi.ClaimNeedless, nil
			} else if err != nil && !errors.Is(err, metalog.ErrNotController) && !errors.Is(err, ErrRefused) {
				err = fmt.Errorf("%w: %v", ErrRefused, err) // the attempt is over, even if its cause may pass
			}
			r.mu.Lock()
			a.answer, a.err = chronikapi.ClaimStoreResponse{State: state, Plan: plan}, err
			r.mu.Unlock()
		}
	}
}

func (r *Runner) run(ctx context.Context, a *attempt) (state string, plan chronikapi.ClaimPlan, err error) {
	c, choices := r.o.Claimer, Choices{KeepLogs: a.request.KeepLogs, Losses: a.request.Losses}
	c.Progress = func(text string) {
		r.mu.Lock()
		defer r.mu.Unlock()
		a.answer.Progress = text
	}
	if a.request.ValidateOnly {
		plan, err = c.Plan(ctx, choices)
		return chronikapi.ClaimPlanned, plan, err
	}
	err = r.o.Exclusively(ctx, func() (err error) {
		plan, err = c.Claim(ctx, choices)
		return err
	})
	if r.o.Claimed(); err == nil {
		r.o.Logger.Warn("claimed the store", "url", plan.URL, "reason", plan.Reason, "adopted", plan.Adopted, "losses", plan.Losses)
	}
	return chronikapi.ClaimDone, plan, err
}
