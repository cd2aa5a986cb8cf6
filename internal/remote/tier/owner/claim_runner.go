package owner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// ClaimRunner plans and claims for the tool, one attempt at a time.
type ClaimRunner struct {
	keeper      *Keeper
	claimer     Claimer // copied for each attempt
	exclusively func(ctx context.Context, fn func() error) error
	next        chan *attempt // bound 1: only the last of attempts can be unfinished

	mu       sync.Mutex // guards attempts, and their answers
	attempts []*attempt
}

type attempt struct {
	request chronikapi.ClaimStoreRequest
	author  metadata.Author
	answer  chronikapi.ClaimStoreResponse
	err     error
}

// mostRemembered is how many attempts are remembered for their clients.
const mostRemembered = 8

// NewClaimRunner returns a ClaimRunner that gives c the Prefix and Probe of k. exclusively runs fn while no backup does. Call Run.
func NewClaimRunner(k *Keeper, c Claimer, exclusively func(ctx context.Context, fn func() error) error) *ClaimRunner {
	c.Prefix, c.Probe = k.o.Prefix, k.o.Probe
	return &ClaimRunner{keeper: k, claimer: c, exclusively: exclusively, next: make(chan *attempt, 1)}
}

// Claim begins an attempt, or returns its state.
func (r *ClaimRunner) Claim(ctx context.Context, req *chronikapi.ClaimStoreRequest) (*chronikapi.ClaimStoreResponse, error) {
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
		r.attempts = append(r.attempts[max(0, n+1-mostRemembered):], a)
		r.next <- a
	}
	return &waiting, nil
}

// Run returns when ctx ends.
func (r *ClaimRunner) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case a := <-r.next:
			state, plan, err := r.run(metalog.WithAuthor(ctx, a.author), a)
			if errors.Is(err, ErrOwned) {
				state, err = chronikapi.ClaimNeedless, nil
			} else if err != nil && !errors.Is(err, metalog.ErrNotController) && !errors.Is(err, ErrClaimRefused) {
				err = fmt.Errorf("%w: %v", ErrClaimRefused, err) // the attempt is over, even if its cause may pass
			}
			r.mu.Lock()
			a.answer, a.err = chronikapi.ClaimStoreResponse{State: state, Plan: plan}, err
			r.mu.Unlock()
		}
	}
}

func (r *ClaimRunner) run(ctx context.Context, a *attempt) (state string, plan chronikapi.ClaimPlan, err error) {
	c, choices := r.claimer, Choices{KeepLogs: a.request.KeepLogs, Losses: a.request.Losses}
	c.Progress = func(text string) {
		r.mu.Lock()
		defer r.mu.Unlock()
		a.answer.Progress = text
	}
	if a.request.ValidateOnly {
		plan, err = c.Plan(ctx, choices)
		return chronikapi.ClaimPlanned, plan, err
	}
	err = r.exclusively(ctx, func() (err error) {
		plan, err = c.Claim(ctx, choices)
		return err
	})
	if r.keeper.Wake(); err == nil {
		r.keeper.o.Logger.Warn("claimed the store", "url", plan.URL, "reason", plan.Reason, "adopted", plan.Adopted, "losses", plan.Losses)
	}
	return chronikapi.ClaimDone, plan, err
}
