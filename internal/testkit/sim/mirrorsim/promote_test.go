package mirrorsim

import (
	"errors"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/copier"
	"github.com/chronik-io/chronik/internal/remote/mirror/promotion"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	quietMs  = 700
	giveUpMs = 4000
	lapseMs  = 1000
)

// attempt drives a promotion, as package mirror does.
type attempt struct {
	*promotion.Attempt
	d     *director
	names []string
	ids   []uuid.UUID
	ended bool
	check check // how the source was at the latest observation
}

func (d *director) promote(topics []*metadata.Topic) *attempt {
	a := &attempt{d: d, check: check{beganMs: d.w.now}}
	for _, t := range topics {
		a.names, a.ids = append(a.names, t.Name), append(a.ids, t.ID)
	}
	d.w.tracef("promotion of %v begins", a.names)
	a.Attempt = promotion.New(d.w.now, a.names, promotion.Options{QuietMs: quietMs, GiveUpMs: giveUpMs, LapseMs: lapseMs})
	d.w.spawn(d.alive, a.run)
	return a
}

func (a *attempt) run(p *process) {
	for step := a.Step(p.now); !step.Final(); step = a.Step(p.now) {
		switch step {
		case promotion.Observe:
			a.observe(p)
		case promotion.Reconcile:
			a.Reconciled(a.d.runReconcile(p))
			continue
		default:
			a.finish(p)
		}
		if a.Step(p.now) == promotion.Observe {
			p.sleep(p.between(100, 400))
		}
	}
	a.ended = true
	a.d.w.tracef("promotion of %v ends: %+v", a.names, a.Report())
}

// finish runs the steps from the last round to step 1, while no other round runs.
func (a *attempt) finish(p *process) {
	d := a.d
	d.turn.take(p)
	defer d.turn.release()
	for {
		switch a.Step(p.now) {
		case promotion.LastRound:
			for d.begin(p, a.ids); d.machine.Step() != round.Idle; {
				d.step(p, a.ids)
			}
			a.RoundEnded(d.machine.Outcome())
		case promotion.AwaitAsk:
			p.sleep(60)
		case promotion.LastCheck:
			a.observe(p)
		case promotion.CutOver:
			p.sleep(p.between(0, 10))
			a.Proposed(a.cutOver())
		default:
			return
		}
	}
}

func (a *attempt) observe(p *process) {
	o := promotion.Observation{BeganMs: p.now}
	a.check.atMs = p.now
	if a.check.groups, o.Err = a.d.groups(p); o.Err == nil {
		o.Groups = a.Summarize(nil, a.check.groups)
		o.Ends, o.Err = a.d.positions(p, a.names, copier.Latest, &a.check)
	}
	o.Local = a.d.partitions(p, a.ids)
	a.Observed(p.now, &o)
}

func (a *attempt) cutOver() error {
	w := a.d.w
	before := a.d.topics(a.ids)
	results, err := a.d.controller.Mirrors.CloseMirrorTopics(background, a.ids, metadata.CutOverPromote)
	for _, t := range before {
		if now := w.image.ClientTopicByID(t.ID); a.d.deposed == nil && now != nil && !now.AwaitsCutOver() {
			w.note("promoted")
			w.checkPromotion(now, a.check)
		}
	}
	return errors.Join(append(results, err)...)
}
