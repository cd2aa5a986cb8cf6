package controller

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// Rollbacks plans and executes rollbacks, from the history of the metadata log.
type Rollbacks struct {
	*proposer
	settings  *settingRules
	topics    *topicRules
	history   History // nil: nothing can be rolled back
	readDisks func(context.Context, *metadata.Image) *disks
}

// Rollback selects changes to undo, and records what the user has confirmed.
type Rollback struct {
	// From and To are the offsets of the first and the last change. To is -1 for everything since From. Changes of
	// one proposal are undone together.
	From, To int64
	// By selects the changes of one author, by principal, client id or address; "" for all.
	By string
	// Only selects steps; see metadata.CheckUndoSelector.
	Only []string
	// RecreateEmpty recreates deleted topics whose records are gone.
	RecreateEmpty bool
	// ValidateOnly only returns the plan.
	ValidateOnly bool
	// AllowLoss permits steps that can lose records.
	AllowLoss bool
	// Digest and At are those of the plan that the user has agreed to. The rollback has exactly its steps.
	Digest string
	At     int64
	// Authorize returns an error if the user may not take a step, given the image before the rollback. That refuses the whole rollback,
	// and its plan. nil allows all steps.
	Authorize func(im *metadata.Image, s *metadata.UndoStep) error
}

// KeptChange is a change that is not undone, because another author made it or changed the field again.
type KeptChange struct {
	metadata.UndoStep
	By metadata.Author // of the last change of the field, if it is known
}

// RollbackPlan is a plan to undo changes, or what was done.
type RollbackPlan struct {
	// From and To are the offsets of the first and the last change.
	From, To int64
	// At is the offset of the image that the plan applies to, and Digest identifies its steps.
	At     int64
	Digest string
	Steps  []metadata.UndoStep
	Kept   []KeptChange
	// First and Last are the offsets of the events that applied it, -1 if there are none.
	First, Last int64
}

// Rollback undoes changes to the metadata in one proposal (B1, B6), or returns the plan. It plans again inside the
// proposal, and refuses if the steps are not those that the user has agreed to (B4).
func (rb *Rollbacks) Rollback(ctx context.Context, r Rollback) (*RollbackPlan, error) {
	if err := rb.checkRollback(&r); err != nil {
		return nil, err
	}
	if err := rb.propose(ctx, "roll back", func(*draft) error { return nil }); err != nil { // until this node has the latest image
		return nil, err
	}
	s, err := rb.rollbackScope(ctx, &r, rb.log.Image())
	if err != nil {
		return nil, err
	}
	s.disks = rb.readDisks(ctx, rb.log.Image())
	plan, events := &RollbackPlan{}, 0
	if by := metalog.AuthorOf(ctx); !by.IsCluster() {
		by.Reason = s.reason(by.Reason)
		ctx = metalog.WithAuthor(ctx, by)
	}
	last, err := rb.proposeAt(metalog.AllowLarge(ctx), "roll back", func(d *draft) error {
		if err := rb.draftRollback(d, &r, s, plan); err != nil {
			return err
		}
		events = len(d.events)
		return nil
	})
	switch {
	case errors.Is(err, ErrRollbackOutdated):
		return nil, rb.whoWasFaster(ctx, &r, s)
	case errors.Is(err, metalog.ErrTooLarge):
		return nil, refuse(ErrRollbackTooLarge, "The plan has %d steps, too many for one change. Undo a part of it first: fewer offsets, or only some "+
			"topics or settings.", len(plan.Steps))
	case err != nil:
		return nil, err
	}
	if events > 0 {
		plan.First, plan.Last = last-int64(events)+1, last
	}
	if r.ValidateOnly {
		return plan, rb.nameAuthors(ctx, plan)
	}
	return plan, nil
}

func (rb *Rollbacks) checkRollback(r *Rollback) error {
	if rb.history == nil {
		return refuse(ErrInvalidRequest, "This node does not keep the history of the metadata.")
	}
	for _, term := range r.Only {
		if err := metadata.CheckUndoSelector(term); err != nil {
			return refuse(ErrInvalidRequest, "%s", err)
		}
	}
	if r.From < 0 || r.To < -1 || r.To >= 0 && r.To < r.From {
		return refuse(ErrInvalidRequest, "Offsets %d to %d are not a range of changes.", r.From, r.To)
	}
	return nil
}

// draftRollback plans the rollback on the image of a draft and adds its events, unless the user has only asked for the plan.
func (rb *Rollbacks) draftRollback(d *draft, r *Rollback, s *rollbackScope, plan *RollbackPlan) error {
	now := d.image()
	*plan = RollbackPlan{From: s.from, To: s.to, At: now.Offset(), First: -1, Last: -1}
	if r.To < 0 {
		plan.To = now.Offset()
	}
	o := metadata.UndoOptions{Only: r.Only, RecreateEmpty: r.RecreateEmpty, Default: func(r metadata.Resource, setting string) (string, bool) {
		return rb.settings.inherited(now, r, setting)
	}}
	undo := s.changes(now).Undo(now, o)
	plan.Steps = undo.Steps
	for _, k := range undo.Kept {
		plan.Kept = append(plan.Kept, KeptChange{UndoStep: k})
	}
	if s.others != nil {
		others := s.others.Undo(now, o)
		for _, k := range slices.Concat(others.Steps, others.Kept) {
			if k.Kind != metadata.UndoNothing {
				plan.Kept = append(plan.Kept, KeptChange{UndoStep: k})
			}
		}
	}
	if err := rb.takePlan(d, plan.Steps, s.disks); err != nil {
		return err
	}
	for i := 0; r.Authorize != nil && i < len(plan.Steps); i++ {
		if err := r.Authorize(now, &plan.Steps[i]); err != nil {
			return err
		}
	}
	text, err := json.Marshal(plan.Steps)
	if err != nil {
		return fmt.Errorf("encode plan: %w", err)
	}
	sum := sha256.Sum256(text)
	plan.Digest = hex.EncodeToString(sum[:8])
	if r.ValidateOnly {
		d.events = nil
		return nil
	}
	if plan.Digest != r.Digest {
		return ErrRollbackOutdated
	}
	lossy := slices.IndexFunc(plan.Steps, func(s metadata.UndoStep) bool { return s.Class == metadata.UndoLossy })
	if lossy >= 0 && !r.AllowLoss {
		return refuse(ErrRollbackLossy, "The rollback can lose records: %s: %s.", plan.Steps[lossy].Key, plan.Steps[lossy].Reason)
	}
	return nil
}
