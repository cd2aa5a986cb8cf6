package mirror

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/uuid"
)

// reconciler reads the topics, settings and ACLs of a mirror's source, and has the controller apply the plan of package reconcile (X11).
// Keep it between passes: it counts how long a topic has been missing. It is safe for concurrent use, and runs one pass at a time.
//
//  1. A mirrored topic that the listing lacks is asked for by name, which tells a missing right from a missing topic.
//  2. Settings are used only if the topic had the same id before and after they were read.
//  3. A pass can be repeated or interrupted at any point. What the controller refuses is reported, and does not stop the rest.
type reconciler struct {
	o      *Options
	mirror uuid.UUID
	began  time.Time

	turn  chan struct{} // bound 1: guards state, and is held during a pass
	state reconcile.State

	listed atomic.Pointer[[]metadata.ACL] // the source's ACLs; nil if the last listing has failed
}

func (d *Director) newReconciler(mirror uuid.UUID) *reconciler {
	return &reconciler{o: &d.o, mirror: mirror, began: time.Now(), turn: make(chan struct{}, 1)}
}

// Run makes one pass, and returns what is not copied. It fails if the source cannot be read, or if this node is no longer the controller.
// If only the ACLs cannot be listed, it changes the topics that exist, and returns both the report and that error.
func (r *reconciler) Run(ctx context.Context) (reconcile.Report, error) {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return reconcile.Report{}, ctx.Err()
	}
	im := r.o.Controller.Image()
	m := im.MirrorByID(r.mirror)
	if m == nil {
		return reconcile.Report{}, controller.ErrUnknownMirror
	}
	c := r.o.Sources.Client(source.SpecOf(m))
	var snapshot reconcile.Snapshot
	listing, err := c.AllTopics(ctx)
	if err == nil {
		snapshot.Topics, err = readTopics(ctx, c, im, m, listing)
	}
	if err != nil {
		r.state.Unreachable()
		return reconcile.Report{}, fmt.Errorf("read topics: %w", err)
	}
	var unlisted error
	if m.ACLs {
		if all, authorizer, err := c.ACLs(ctx); err == nil {
			snapshot.ACLs = &reconcile.ACLs{All: all, Authorizer: authorizer, OpenHere: r.o.OpenWithoutACL()}
			r.listed.Store(&all)
		} else {
			r.listed.Store(nil)
			unlisted = fmt.Errorf("list ACLs: %w", err)
		}
	}
	// The plan is made from the image that chose what to read. The controller refuses what no longer fits.
	plan := r.state.Plan(time.Since(r.began).Milliseconds(), im, m, snapshot)
	if unlisted != nil {
		needed := len(plan.Create) > 0 || reconcile.Copies(im, m)
		if plan.Postpone("it is created when the ACLs that protect it can be listed"); !needed {
			unlisted = nil
		}
	}
	for _, step := range []func(context.Context, *metadata.Mirror, *reconcile.Plan) error{r.changeACLs, r.changeTopics, r.createTopics} {
		if err := step(ctx, m, &plan); err != nil {
			return plan.Report, err
		}
	}
	return plan.Report, unlisted
}

func (r *reconciler) changeACLs(ctx context.Context, m *metadata.Mirror, p *reconcile.Plan) error {
	if len(p.AddACLs)+len(p.RemoveACLs) == 0 {
		return nil
	}
	skipped, err := r.o.Controller.ChangeMirrorACLs(ctx, m.ID, p.AddACLs, p.RemoveACLs)
	if err != nil { // also after a cut-over since the plan: new topics would lack their DENY entries
		return fmt.Errorf("copy ACLs: %w", err)
	}
	for _, s := range skipped {
		p.Report.SkipACL(s.ACL, s.Reason)
	}
	return nil
}

func (r *reconciler) changeTopics(ctx context.Context, m *metadata.Mirror, p *reconcile.Plan) error {
	// note reports a refusal, and returns other errors.
	note := func(t *metadata.Topic, what string, err error) error {
		if _, refused := errors.AsType[*controller.Refusal](err); !refused {
			return err
		}
		if now := r.o.Controller.Image().TopicByID(t.ID); now != nil && now.MirrorState() == metadata.MirrorCopying {
			p.Report.Skip(t.Name, what, err.Error())
		}
		return nil
	}
	for _, h := range p.Halts {
		r.o.Logger.Warn("halting a mirror topic", "mirror", m.Name, "topic", h.Topic.Name, "reason", h.Text)
		if err := note(h.Topic, "", r.o.Controller.HaltMirrorTopic(ctx, h.Topic.ID, h.Code, h.Text)); err != nil {
			return fmt.Errorf("halt topic %s: %w", h.Topic.Name, err)
		}
	}
	for _, s := range p.Settings {
		skipped, err := r.o.Controller.ChangeMirrorSettings(ctx, s.Topic.ID, s.Values)
		if err := note(s.Topic, reconcile.AllSettings, err); err != nil {
			return fmt.Errorf("copy the settings of topic %s: %w", s.Topic.Name, err)
		}
		for _, setting := range skipped {
			p.Report.Skip(s.Topic.Name, setting.Name, setting.Reason)
		}
	}
	for _, a := range p.Partitions {
		if err := note(a.Topic, "partitions", r.o.Controller.AddMirrorPartitions(ctx, a.Topic.ID, a.Epochs)); err != nil {
			return fmt.Errorf("add partitions to topic %s: %w", a.Topic.Name, err)
		}
	}
	return nil
}

func (r *reconciler) createTopics(ctx context.Context, m *metadata.Mirror, p *reconcile.Plan) error {
	if len(p.Create) == 0 {
		return nil
	}
	results, err := r.o.Controller.CreateMirrorTopics(ctx, m.ID, newTopics(p.Create), false)
	if err != nil {
		return fmt.Errorf("create topics: %w", err)
	}
	for _, result := range results {
		if result.Err != nil {
			p.Report.Skip(result.Name, "", result.Err.Error())
		}
		for _, s := range result.Skipped {
			p.Report.Skip(result.Name, s.Name, s.Reason)
		}
	}
	return nil
}

// newTopics returns the topics of a plan as the controller takes them.
func newTopics(planned []reconcile.NewTopic) []controller.NewMirrorTopic {
	topics := make([]controller.NewMirrorTopic, len(planned))
	for i, t := range planned {
		topics[i] = controller.NewMirrorTopic{Name: t.Name, SourceID: t.SourceID, SourceEpochs: t.Epochs, Configs: t.Values}
	}
	return topics
}
