package promotion

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/remote/mirror/round"
)

var (
	t0, t1  = round.Name{Topic: "t"}, round.Name{Topic: "t", Index: 1}
	errDown = errors.New("down")
)

// rig promotes topic t, which ends at 100 in both clusters. Each step takes 100 ms.
type rig struct {
	a      *Attempt
	nowMs  int64
	local  []round.Partition
	ends   []round.Position
	groups []round.Group
	errs   map[Step]error
	result round.GroupStatus
	before func(Step) // called before each step
	silent bool       // nobody asks
	steps  []Step     // without repetitions
}

func newRig() *rig {
	return &rig{a: New(0, []string{"t"}, Options{}), before: func(Step) {}, errs: map[Step]error{}, ends: []round.Position{{Name: t0, Offset: 100}},
		local:  []round.Partition{{Name: t0, Reported: true, Stable: 100, Committed: 100}},
		groups: []round.Group{{ID: "g", Offsets: []round.Offset{{Name: t0, Offset: 50}, {Name: round.Name{Topic: "other"}}}}}}
}

func (r *rig) run() Report {
	for step := r.a.Step(r.nowMs); !step.Final(); step = r.a.Step(r.nowMs) {
		r.before(step)
		r.steps, r.nowMs = slices.Compact(append(r.steps, step)), r.nowMs+100
		r.groups[0].Offsets[1].Offset++ // other topics do not count
		if !r.silent {
			r.a.Asked(r.nowMs)
		}
		switch step {
		case Observe, LastCheck:
			r.a.Observed(r.nowMs, &Observation{BeganMs: r.nowMs - 100, Groups: r.a.Summarize(nil, r.groups), Ends: r.ends, Err: r.errs[Observe], Local: r.local})
		case Reconcile:
			r.a.Reconciled(r.errs[step])
		case LastRound:
			r.a.RoundEnded(round.Outcome{Err: r.errs[step], Digest: r.groups[0].Digest(r.a.Wanted), Groups: []round.GroupStatus{r.result}})
		case CutOver:
			r.a.Proposed(r.errs[step])
		}
	}
	return r.a.Report()
}

// once calls fn before the first time that a step is done.
func (r *rig) once(step Step, fn func()) {
	r.before = func(now Step) {
		if now == step {
			r.before = func(Step) {}
			fn()
		}
	}
}

func TestIdleTopicIsPromotedAfterTheQuietTime(t *testing.T) {
	r := newRig()
	r.groups[0].Members, r.result = true, round.GroupStatus{ID: "h", State: round.CommittedHere, Own: 1, Offsets: 2, BelowStart: 1}
	got := r.run()
	if got.Step != Promoted || len(got.Obstacles) > 0 || len(got.Warnings) != 3 || r.nowMs < 10_000 || r.nowMs > 11_000 ||
		!slices.Equal(r.steps, []Step{Observe, Reconcile, Observe, LastRound, AwaitAsk, LastCheck, CutOver}) {
		t.Errorf("%+v after %d ms and steps %v", got, r.nowMs, r.steps)
	}
}

func TestObstaclesAreNamed(t *testing.T) {
	for want, change := range map[string]func(r *rig){
		"topic t still gets records": func(r *rig) {
			r.before = func(Step) { r.ends[0].Offset++; r.local[0].Stable++; r.local[0].Committed++ }
		},
		`group "g" still commits`:              func(r *rig) { r.before = func(Step) { r.groups[0].Offsets[0].Metadata += "x" } },
		`group "g" has offsets in a transact`:  func(r *rig) { r.groups[0].Offsets[0].Unstable = true },
		`cannot read the offsets of group "g"`: func(r *rig) { r.groups[0].Err = errDown },
		"cannot read the source: down":         func(r *rig) { r.errs[Observe] = errDown },
		"the source does not have partition 0": func(r *rig) { r.ends = nil },
		"committed here up to offset 99":       func(r *rig) { r.local[0].Committed = 99 },
		"and then at 101 here":                 func(r *rig) { r.local[0].Committed = 101 },
		"open transaction, from offset 7":      func(r *rig) { r.local[0].Stable = 7 },
		"has no leader here":                   func(r *rig) { r.local[0].Reported = false },
		"is not being copied: refused":         func(r *rig) { r.local[0].Trouble = "refused" },
		"partition 1 of t does not exist here": func(r *rig) { r.ends = append(r.ends, round.Position{Name: t1}) },
		"cannot copy the settings":             func(r *rig) { r.errs[Reconcile] = errDown },
		"cannot copy the group offsets: down":  func(r *rig) { r.errs[LastRound] = errDown },
		"cannot copy the group offsets: some":  func(r *rig) { r.result.State = round.Behind },
		"cannot stop the copying":              func(r *rig) { r.errs[CutOver] = errDown },
		"!partition 0 of t is halted":          func(r *rig) { r.local[0].Halted = true },
		"partition 0 of t is being repaired":   func(r *rig) { r.local[0].Incomplete = "is being repaired" },
		"!partition 0 of t has a hole":         func(r *rig) { r.local[0].Incomplete, r.local[0].Lasting = "has a hole", true },
		"!topic t is paused":                   func(r *rig) { r.local[0].Paused = true },
		"!topic t is no longer copied":         func(r *rig) { r.local = nil },
	} {
		want, atOnce := strings.CutPrefix(want, "!")
		r := newRig()
		change(r)
		if got := r.run(); got.Step != GaveUp || len(got.Obstacles) != 1 || !strings.Contains(got.Obstacles[0], want) ||
			atOnce != (r.nowMs == 100) || !atOnce && r.nowMs/1000 != 60 {
			t.Errorf("%s: %+v after %d ms", want, got, r.nowMs)
		}
	}
}

func TestLateChangeRestartsTheQuietTime(t *testing.T) {
	for _, step := range []Step{Reconcile, LastRound, LastCheck} {
		for name, change := range map[string]func(r *rig){
			"record": func(r *rig) { r.ends[0].Offset, r.local[0].Stable, r.local[0].Committed = 101, 101, 101 },
			"commit": func(r *rig) { r.groups[0].Offsets[0].Offset++ },
			"partition": func(r *rig) {
				r.ends = append(r.ends, round.Position{Name: t1})
				r.once(Reconcile, func() { r.local = append(r.local, round.Partition{Name: t1, Reported: true}) })
			},
		} {
			r := newRig()
			r.once(step, func() { change(r) })
			if got := r.run(); got.Step != Promoted || r.nowMs < 20_000 || r.nowMs > 22_000 || r.steps[len(r.steps)-6] != Reconcile {
				t.Errorf("%s before step %d: %+v after %d ms and steps %v", name, step, got, r.nowMs, r.steps)
			}
		}
	}
}

// The last round has read an offset that neither the check before it nor the one after it sees.
func TestLastRoundMustHaveReadTheSameOffsets(t *testing.T) {
	r := newRig()
	r.before = func(step Step) {
		if r.groups[0].Offsets[0].Offset = 50; step == LastRound {
			r.groups[0].Offsets[0].Offset = 90
		}
	}
	if got := r.run(); got.Step != GaveUp {
		t.Errorf("%+v", got)
	}
}

func TestAttemptLapsesBeforeStep1(t *testing.T) {
	for _, step := range []Step{Observe, Reconcile, LastRound, AwaitAsk} {
		r := newRig()
		r.once(step, func() { r.silent = true })
		if got := r.run(); got.Step != Lapsed || slices.Contains(r.steps, CutOver) {
			t.Errorf("interrupted before step %d: %+v after steps %v", step, got, r.steps)
		}
	}
}

func TestObstaclesAreBounded(t *testing.T) {
	r := newRig()
	r.local[0].Halted = true
	r.local = slices.Repeat(r.local, 1000)
	if got := r.run().Obstacles; len(got) != maxNotes+1 || got[maxNotes] != "and 980 more" {
		t.Errorf("%q", got)
	}
}

func TestNoWaitIsAnnouncedBeforeTheFirstObservation(t *testing.T) {
	if r := New(0, []string{"t"}, Options{}).Report(); len(r.Obstacles) > 0 {
		t.Errorf("%q", r.Obstacles)
	}
}
