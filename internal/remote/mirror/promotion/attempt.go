package promotion

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/remote/mirror/round"
)

// Step is what the caller has to do next.
type Step int8

// The steps of an attempt.
const (
	Observe   Step = iota // read both clusters, and call Observed
	Reconcile             // repeat X11, and call Reconciled
	LastRound             // run a round with BeginLast, and call RoundEnded. No other round may run until the step is Observe again, or final
	AwaitAsk              // wait for Asked
	LastCheck             // as Observe
	CutOver               // propose step 1 of X14 at once, and call Proposed
	Promoted              // final: step 1 is done
	GaveUp                // final: Report names the obstacles
	Lapsed                // final: nobody has asked
)

// Final reports whether the attempt has ended.
func (s Step) Final() bool { return s >= Promoted }

// Options are the times of an attempt. Zero means the default.
type Options struct {
	QuietMs  int64 // how long the source must not change [10 s]
	GiveUpMs int64 // [1 min]
	LapseMs  int64 // how long an attempt continues without Asked [5 s]
}

// Attempt is one attempt to promote some topics of a mirror together.
type Attempt struct {
	o                Options
	topics           []string // sorted
	step             Step
	beganMs, askedMs int64
	reconciled       bool // since the source last changed

	ends    map[round.Name]watched
	groups  map[string]watched
	digest  uint64 // of all groups
	seen    bool   // the source has been read completely
	sinceMs int64  // the end of the read that found the latest change

	quietLeftMs int64
	obstacles   notes
	failure     string // of the latest step other than a read, until that step succeeds
	members     notes  // warnings from the source
	protected   notes  // warnings from the last round
}

// Report is the state of an attempt.
type Report struct {
	Step Step
	// QuietLeftMs is how much longer the source has to stay as it is.
	QuietLeftMs int64
	// Obstacles keep the attempt waiting, and Warnings do not. Each is a sentence without a full stop.
	Obstacles, Warnings []string
}

// New begins an attempt for topics.
func New(nowMs int64, topics []string, o Options) *Attempt {
	o = Options{cmp.Or(o.QuietMs, 10_000), cmp.Or(o.GiveUpMs, 60_000), cmp.Or(o.LapseMs, 5_000)}
	return &Attempt{o: o, topics: slices.Sorted(slices.Values(topics)), beganMs: nowMs, askedMs: nowMs, quietLeftMs: o.QuietMs}
}

// Asked records that the operator still wants the promotion.
func (a *Attempt) Asked(nowMs int64) {
	if a.askedMs = nowMs; a.step == AwaitAsk {
		a.step = LastCheck
	}
}

// Step returns what to do next. It must not be called between a step and the method that takes its outcome.
func (a *Attempt) Step(nowMs int64) Step {
	switch {
	case a.step.Final():
	case nowMs-a.askedMs > a.o.LapseMs:
		a.step = Lapsed
	case a.step == Observe && nowMs-a.beganMs >= a.o.GiveUpMs:
		a.step = GaveUp
	}
	return a.step
}

// Report returns the current state.
func (a *Attempt) Report() Report {
	r := Report{Step: a.step, QuietLeftMs: a.quietLeftMs, Obstacles: a.obstacles.list(), Warnings: append(a.members.list(), a.protected.list()...)}
	if a.failure != "" {
		r.Obstacles = append(r.Obstacles, a.failure)
	}
	// The quiet time begins with the first observation, which may also end the attempt at once.
	awaitsQuiet := a.seen && a.quietLeftMs > 0
	if len(r.Obstacles) == 0 && (awaitsQuiet || a.step == GaveUp) {
		r.Obstacles = []string{fmt.Sprintf("the source has to stay unchanged for %g s", float64(a.o.QuietMs)/1000)}
	}
	return r
}

// Observed takes what was read in the steps Observe and LastCheck.
func (a *Attempt) Observed(nowMs int64, o *Observation) {
	a.obstacles = notes{}
	if a.hopeless(o.Local) {
		a.step = GaveUp
		return
	}
	a.watch(nowMs, o)
	missing := a.compare(o)
	switch ready := a.obstacles.count == 0 && a.quietLeftMs == 0; {
	case ready && (!a.reconciled || len(missing) > 0) && a.step == Observe:
		a.step = Reconcile
	case !ready || len(missing) > 0:
		a.step = Observe
	case a.step == Observe:
		a.step = LastRound
	default:
		a.step = CutOver
	}
	for _, name := range missing {
		a.obstacles.add("%s does not exist here yet", name)
	}
}

// Reconciled takes the outcome of X11.
func (a *Attempt) Reconciled(err error) {
	a.reconciled = err == nil
	a.proceed(Observe, "cannot copy the settings, partitions and ACLs: ", err) // it may have added partitions
}

// RoundEnded takes the outcome of the last round.
func (a *Attempt) RoundEnded(o round.Outcome) {
	err := o.Err
	if err == nil && o.Digest != a.digest {
		err = errOffsetsChanged
	}
	a.protected = notes{}
	for i := range o.Groups {
		a.protected.warnOf(&o.Groups[i])
		if o.Groups[i].State == round.Behind {
			err = cmp.Or(err, errOffsetsLeft)
		}
	}
	a.proceed(AwaitAsk, "cannot copy the group offsets: ", err)
}

// Proposed takes the outcome of step 1. After an error that leaves it open, the caller finds it in the metadata and calls Proposed again.
func (a *Attempt) Proposed(err error) {
	if a.proceed(Promoted, "cannot stop the copying: ", err); err == nil {
		a.obstacles, a.quietLeftMs = notes{}, 0
	}
}

func (a *Attempt) proceed(next Step, what string, err error) {
	if a.step, a.failure = next, ""; err != nil {
		a.step, a.failure = Observe, what+err.Error()
	}
}

// Wanted reports whether a topic is one of the attempt's.
func (a *Attempt) Wanted(topic string) bool {
	_, ok := slices.BinarySearch(a.topics, topic)
	return ok
}
