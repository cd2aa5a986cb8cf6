package controller

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// applyPlan drafts the steps from an image to a description.
type applyPlan struct {
	rb     *Rollbacks
	req    *chronikapi.ApplyRequest
	d      *draft
	now    *metadata.Image // before the steps; it decides on permissions
	permit Permit
	disks  *disks
	by     metadata.Author

	steps      []applyStep
	partitions int // created or deleted
	digest     string
}

// applyStep is a step with the topic that it changes, which tells that topic from a later one of the same name.
type applyStep struct {
	chronikapi.ApplyStep
	topic uuid.UUID
}

// draft adds the events of all steps. Unless only the plan was requested, it refuses steps that the user has not agreed to.
func (p *applyPlan) draft() error {
	// Defaults come first, because new topics use them. Deletions free names and partitions.
	for _, part := range [...]func() error{p.checkScopes, p.settings, p.pruneTopics, p.topics, p.acls} {
		if err := part(); err != nil {
			return err
		}
	}
	if len(p.steps) > chronikapi.MaxApplySteps {
		return refuse(ErrInvalidRequest, "The plan has %d steps; at most %d are possible. Apply the file in parts.", len(p.steps), chronikapi.MaxApplySteps)
	}
	if err := p.fits("The changes", p.d.events); err != nil {
		return err
	}
	if err := checkBesideRestore(p.now, p.d); err != nil {
		return err
	}
	after := p.d.image()
	if p.d.err != nil {
		return p.d.err
	}
	p.classify(after)
	sum := sha256.New()
	var lossy *applyStep
	for i := range p.steps {
		s := &p.steps[i]
		fmt.Fprintf(sum, "%s %q %q %t %q %t %q %s %s\n", s.Kind, s.Entity, s.Field, s.Now.Exists, s.Now.Text, s.After.Exists, s.After.Text, s.Class, s.topic)
		if s.Class == string(metadata.UndoLossy) { // a warning about a node that is down does not count
			fmt.Fprintln(sum, s.Reason)
			lossy = s
		}
	}
	p.digest = hex.EncodeToString(sum.Sum(nil)[:16])
	switch {
	case p.req.ValidateOnly || len(p.d.events) == 0:
	case p.digest != p.req.Digest:
		return refuse(ErrRollbackOutdated, "Nothing was changed, because the plan is outdated: what it concerns has changed since. Run the command again for a new plan.")
	case lossy != nil && !p.req.AllowLoss:
		return refuse(ErrRollbackLossy, "Nothing was changed, because the plan can lose records: %s: %s.", lossy.Entity, lossy.Reason)
	}
	return nil
}

// fits refuses events that are too large for one proposal.
func (p *applyPlan) fits(what string, events []metadata.Event) error {
	const perEntry = 48
	var b []byte
	size, nowMs := 0, p.rb.nowMs()
	for _, ev := range events {
		if b = metadata.AppendEventAt(b[:0], ev, nowMs, &p.by); len(b) > metalog.MaxEntryBytes {
			return refuse(ErrInvalidRequest, "%s of %s take more than %d bytes. Apply them in parts.", what, ev.Key(), metalog.MaxEntryBytes)
		}
		size += len(b) + perEntry
	}
	if size > metalog.MaxLargeGroupBytes {
		return refuse(ErrInvalidRequest, "%s take %d bytes, and one batch of the metadata log holds %d. Apply the file in parts.", what, size, metalog.MaxLargeGroupBytes)
	}
	return nil
}

// undoSteps returns the steps that a rollback would take from one image to another one.
func (p *applyPlan) undoSteps(from, to *metadata.Image, only ...string) []metadata.UndoStep {
	return metadata.PlanUndo(from, to, from, metadata.UndoOptions{Only: only, Default: func(r metadata.Resource, setting string) (string, bool) {
		return p.rb.settings.inherited(from, r, setting)
	}}).Steps
}

// byField indexes steps by their key and field.
func byField(steps []metadata.UndoStep) map[[2]string]*metadata.UndoStep {
	m := make(map[[2]string]*metadata.UndoStep, len(steps))
	for i := range steps {
		m[[2]string{steps[i].Key, steps[i].Field}] = &steps[i]
	}
	return m
}

// classify marks the steps that can lose records.
func (p *applyPlan) classify(after *metadata.Image) {
	settings := byField(p.undoSteps(p.now, after, "settings"))
	risks := p.rb.topics.trashRisks(p.now, after, p.disks)
	var deletion *applyStep
	for i := range p.steps {
		s := &p.steps[i]
		if u := settings[[2]string{s.Entity, s.Field}]; u != nil {
			s.Class, s.Reason = string(u.Class), u.Reason
		}
		if s.Kind == chronikapi.StepDeleteTopic {
			s.Class, s.Reason, deletion = string(metadata.UndoLossy), "the topic goes to the trash with its records", s
			if r, ok := risks[s.topic]; ok {
				s.Reason = r.Reason
			}
		}
	}
	evicted := 0
	for t := range p.now.Trash() {
		if risks[t.ID].Final {
			evicted++
		}
	}
	if deletion != nil && evicted > 0 { // without their names, which the user may not know
		deletion.Reason += fmt.Sprintf("; topics already in the trash are deleted permanently: %d", evicted)
	}
}

// forecastUndo records how far a rollback would undo each step. It takes the rollback's steps on a draft that is never proposed.
func (p *applyPlan) forecastUndo() error {
	after := p.d.image()
	steps, d := p.undoSteps(after, p.now, "topics", "settings", "acls"), &draft{base: after, next: after.Offset() + 1}
	if err := p.rb.takePlan(d, steps, &disks{}); err != nil {
		return err
	}
	undo := byField(steps)
	for i := range p.steps {
		s := &p.steps[i]
		switch u := undo[[2]string{s.Entity, s.Field}]; {
		case s.Kind == chronikapi.StepNone:
		case u == nil:
			s.Undo, s.UndoReason = string(metadata.UndoImpossible), "a rollback leaves it out"
		case u.Kind == metadata.UndoRestore:
			s.Undo, s.UndoReason = string(u.Class), "while the topic is in the trash"
		default:
			s.Undo, s.UndoReason = string(u.Class), u.Reason
		}
	}
	return p.fits("To be undone, the changes", d.events)
}
