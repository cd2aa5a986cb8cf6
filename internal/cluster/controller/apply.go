package controller

import (
	"context"
	"errors"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// Applies makes the metadata match a description. It validates as the single requests do, and classes risks as a rollback does.
type Applies struct {
	rb   *Rollbacks
	warn func(committed []metadata.Event)
}

// Permit returns an error unless a user may use a resource. If quiet is set, the user is not trying to, and a denial is not logged.
type Permit func(op metadata.ACLOperation, t metadata.ACLResource, name string, quiet bool) error

// Applier is the user who applies a description.
type Applier struct {
	// Rights returns the user's permissions at an image.
	Rights func(im *metadata.Image) Permit
	// Admit counts the partitions that are about to be created or deleted, or refuses that.
	Admit func(partitions int) error
}

// ItemError is the refusal of an item of a description: its list, its index there, and its setting or "".
type ItemError struct {
	List  string
	Index int
	Field string
	Err   error
}

func (e *ItemError) Error() string { return e.Err.Error() }

// Unwrap returns the refusal.
func (e *ItemError) Unwrap() error { return e.Err }

// Apply takes all steps towards a description in one proposal, or returns the plan. It refuses if the steps are not those that the user has
// agreed to, unless none is left to take. Only the plan says how far steps can be undone.
//
// It plans beside the log, and again inside the proposal if the metadata has changed meanwhile.
func (a *Applies) Apply(ctx context.Context, req *chronikapi.ApplyRequest, user Applier) (*chronikapi.ApplyResponse, error) {
	resp, err := a.apply(ctx, req, user)
	if r := new(Refusal); errors.Is(err, ErrRestoring) && errors.As(err, &r) { // its code would say that the outcome is unknown
		err = refuse(ErrInvalidRequest, "%s", r.Message)
	}
	return resp, err
}

func (a *Applies) apply(ctx context.Context, req *chronikapi.ApplyRequest, user Applier) (*chronikapi.ApplyResponse, error) {
	if err := req.CheckSize(); err != nil {
		return nil, refuse(ErrInvalidRequest, "%s.", err)
	}
	if err := a.rb.propose(ctx, "apply", func(*draft) error { return nil }); err != nil { // until this node has the latest image
		return nil, err
	}
	space := &disks{}
	if slices.ContainsFunc(req.Prune, func(s chronikapi.ApplyScope) bool { return s.Kind == chronikapi.ApplyTopics }) {
		space = a.rb.readDisks(ctx, a.rb.log.Image())
	}
	by := metalog.AuthorOf(ctx).Bounded()
	plan := func(d *draft) (*applyPlan, error) {
		p := &applyPlan{rb: a.rb, req: req, d: d, now: d.base, permit: user.Rights(d.base), disks: space, by: by}
		return p, p.draft()
	}
	p, err := plan(a.rb.trial())
	if err == nil && req.ValidateOnly {
		err = p.forecastUndo()
	}
	if err != nil {
		return nil, err
	}
	resp := &chronikapi.ApplyResponse{Digest: p.digest, First: chronikapi.None, Last: chronikapi.None}
	for i := range p.steps {
		resp.Steps = append(resp.Steps, p.steps[i].ApplyStep)
	}
	if req.ValidateOnly || len(p.d.events) == 0 {
		return resp, nil
	}
	if err := user.Admit(p.partitions); err != nil {
		return nil, err
	}
	var events []metadata.Event
	last, err := a.rb.proposeAt(metalog.AllowLarge(ctx), "apply", func(d *draft) (err error) {
		if d.base.Hash() == p.now.Hash() {
			d.events = p.d.events
		} else {
			_, err = plan(d)
		}
		events = d.events
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case len(events) == 0: // somebody else has taken the steps
		resp.Steps = slices.DeleteFunc(resp.Steps, func(s chronikapi.ApplyStep) bool { return s.Kind != chronikapi.StepNone })
	default:
		resp.First, resp.Last = last-int64(len(events))+1, last
		a.warn(events)
	}
	return resp, nil
}
