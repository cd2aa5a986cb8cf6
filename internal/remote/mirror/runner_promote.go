package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/mirror/promotion"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// maxAttempts bounds the running promotions of a mirror, and maxEnded those that are remembered for requests that are repeated.
	maxAttempts = 16
	maxEnded    = 256
)

// errTooManyPromotions is returned by Promote while maxAttempts are running.
var errTooManyPromotions = fmt.Errorf("%d promotions of this mirror are running: promote several topics with one command", maxAttempts)

// attempt is one promotion.
type attempt struct {
	machine *promotion.Attempt
	ids     []uuid.UUID
	origins []metadata.MirrorOrigin
	asked   chan struct{} // bound 1; further requests add nothing
	ended   bool
	askedMs int64
	shares  []string // warnings about share groups, from the last round
}

// Promote begins the promotion with this id, or keeps it from lapsing, and returns its state. topics count only in the call that begins it.
// A promotion that has lapsed begins again.
func (r *runner) Promote(id uuid.UUID, topics []string) (promotion.Report, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.attempts[id]
	if a == nil || a.machine.Report().Step == promotion.Lapsed {
		if err := r.makeRoom(); err != nil {
			return promotion.Report{}, err
		}
		a = &attempt{machine: promotion.New(r.nowMs(), topics, r.o.Promotion), asked: make(chan struct{}, 1)}
		if a.ids, a.origins = r.pinned(topics); len(a.ids) == 0 {
			return promotion.Report{}, errors.New("the mirror copies none of these topics")
		}
		select {
		case r.begun <- a:
			r.attempts[id] = a
		default: // Run has not taken the others yet
			return promotion.Report{}, errTooManyPromotions
		}
	}
	a.askedMs = r.nowMs()
	a.machine.Asked(a.askedMs)
	select {
	case a.asked <- struct{}{}:
	default:
	}
	report := a.machine.Report()
	if report.Step == promotion.Promoted { // an earlier last round may have had other offsets
		report.Warnings = append(report.Warnings, a.shares...)
	}
	return report, nil
}

// makeRoom forgets the oldest attempt that has ended if there are too many, and fails if too many are running.
func (r *runner) makeRoom() error {
	var oldest *attempt
	running := 0
	for _, a := range r.attempts {
		if !a.ended {
			running++
		} else if oldest == nil || a.askedMs < oldest.askedMs {
			oldest = a
		}
	}
	if len(r.attempts)-running >= maxEnded {
		maps.DeleteFunc(r.attempts, func(_ uuid.UUID, a *attempt) bool { return a == oldest })
	}
	if running >= maxAttempts {
		return errTooManyPromotions
	}
	return nil
}

// with calls the machine of an attempt under the lock.
func (r *runner) with(fn func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fn()
}

func (r *runner) next(a *attempt) (step promotion.Step) {
	r.with(func() { step = a.machine.Step(r.nowMs()) })
	return step
}

func (r *runner) runAttempt(ctx context.Context, a *attempt) {
	defer r.with(func() { a.ended = true })
	for step, reconciled := r.next(a), false; !step.Final() && ctx.Err() == nil; step = r.next(a) {
		switch step {
		case promotion.Observe:
			if r.observe(ctx, a); r.next(a) == promotion.Observe {
				reconciled = false
				_ = pause.For(ctx, r.pause(a))
			}
		case promotion.Reconcile:
			if reconciled { // it has failed, or left out a partition
				_ = pause.For(ctx, pollMax)
			}
			short, cancel := context.WithTimeout(ctx, stepTimeout)
			err := r.o.Reconcile(short)
			cancel()
			r.with(func() { a.machine.Reconciled(err) })
			reconciled = true
		default:
			if r.finish(ctx, a); r.next(a) == promotion.Observe {
				_ = pause.For(ctx, pollMax)
			}
		}
	}
}

// pause returns the time until the next observation, which should begin when the source has been quiet for long enough.
func (r *runner) pause(a *attempt) (d time.Duration) {
	r.with(func() { d = time.Duration(a.machine.Report().QuietLeftMs) * time.Millisecond })
	if d == 0 {
		return pollMax
	}
	return min(max(d, pollMin), pollMax)
}

// finish runs the steps from the last round to step 1, while no other round runs.
func (r *runner) finish(ctx context.Context, a *attempt) {
	if !r.takeTurn(ctx) {
		return
	}
	defer r.endTurn()
	for ctx.Err() == nil {
		switch r.next(a) {
		case promotion.LastRound:
			outcome := r.lastRound(ctx, a.ids)
			r.with(func() { a.machine.RoundEnded(outcome) })
			if step := r.next(a); step == promotion.AwaitAsk || step == promotion.LastCheck {
				warnings := r.copyShares(ctx, a.ids)
				r.with(func() { a.shares = warnings })
			}
		case promotion.AwaitAsk:
			_ = pause.OrWake(ctx, pollMax, a.asked)
		case promotion.LastCheck:
			r.observe(ctx, a)
		case promotion.CutOver:
			short, cancel := context.WithTimeout(ctx, stepTimeout)
			err := r.o.CutOver(short, a.ids)
			cancel()
			r.with(func() { a.machine.Proposed(err) })
		default:
			return
		}
	}
}

// observe reads both clusters for an attempt.
func (r *runner) observe(ctx context.Context, a *attempt) {
	o := promotion.Observation{BeganMs: r.nowMs()}
	short, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if !r.copying(a.ids) { // the source may be unreachable, and the attempt has to end at once
		o.Err = errors.New("a topic is not being copied")
	} else if o.Err = r.readGroups(short, a.ids, func(groups []round.Group) { o.Groups = a.machine.Summarize(o.Groups, groups) }); o.Err == nil {
		o.Ends, o.Err = r.o.Source.Ends(short, a.origins)
	}
	o.Local = r.partitions(ctx, a.ids)
	promoted := r.promoted(a.ids) // by a proposal whose outcome was unknown, or by another attempt
	r.with(func() {
		if promoted {
			a.machine.Proposed(nil)
		} else {
			a.machine.Observed(r.nowMs(), &o)
		}
	})
}

// copying reports whether all partitions of the topics are being copied.
func (r *runner) copying(ids []uuid.UUID) bool {
	topics := r.topics(ids)
	for _, t := range topics {
		for n := range int32(len(t.Partitions)) {
			if !t.Copies(n) {
				return false
			}
		}
	}
	return len(topics) == len(ids)
}

// promoted reports whether step 1 of a promotion is done for all topics.
func (r *runner) promoted(ids []uuid.UUID) bool {
	im := r.o.Image()
	return !slices.ContainsFunc(ids, func(id uuid.UUID) bool {
		t := im.TopicByID(id)
		return t == nil || t.Mirror.Kind != metadata.CutOverPromote
	})
}
