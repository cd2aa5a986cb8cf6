package sharesim

import (
	"errors"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/coordinator/statelog/statelogtest"
	"github.com/chronik-io/chronik/internal/uuid"
)

var (
	key          = state.Key{Group: "g", Topic: uuid.UUID{1}}
	errTermEnded = errors.New("the term has ended")
)

// coordinator runs the real machine on a log whose appends take time. A deposed coordinator is not
// simulated: it can neither append nor confirm its leadership (L8).
type coordinator struct {
	w       *world
	env     state.Environment
	sink    statelogtest.Sink
	journal *statelog.Journal
	machine *state.Machine
	downTo  int64
	syncing bool
	told    state.State // the latest state that an answer has revealed
}

func newCoordinator(w *world) *coordinator {
	c := &coordinator{w: w}
	c.env.UpdatesPerSnapshot = w.rng.IntN(12)
	c.load()
	return c
}

func (c *coordinator) load() {
	c.journal = statelog.NewJournal(&c.sink, 1<<20, time.Unix(0, 0))
	c.machine = state.NewMachine(&c.env, c.journal)
	if err := c.sink.Load(c.machine); err != nil {
		c.w.failf("cannot load the coordinator: %v", err)
	}
}

func (c *coordinator) failOver() {
	w := c.w
	keep := w.rng.IntN(c.sink.InFlight() + 1)
	if keep < c.sink.InFlight() {
		w.note("coordinator loses appends")
	}
	c.sink.Crash(keep)
	c.journal.Drop(c.machine, errTermEnded)
	c.downTo = w.now + w.between(0, 60)
	c.load()
	c.machine.Do(&state.Request{Op: state.OpSummary, Key: key}, c.reveal)
}

// reveal checks that no answer shows an earlier state than one before it (D1, D4).
func (c *coordinator) reveal(r state.Result) {
	if statelog.Retriable(r.Err) {
		return
	}
	was := c.told
	if r.StateEpoch < was.StateEpoch || r.StateEpoch == was.StateEpoch && r.LeaderEpoch < was.LeaderEpoch {
		c.w.failf("the coordinator has answered with %+v, and now with %+v", was, r.State)
	}
	c.told = r.State
}

// clean appends the live state, and then drops some or all of the records before it (L9, L10).
func (c *coordinator) clean() {
	var live []statelog.Record
	for _, id := range c.machine.IDs() {
		live = c.machine.LiveRecords(id, live)
	}
	if c.sink.InFlight() > 0 || len(live) == 0 {
		return
	}
	old := len(c.sink.Records)
	if err := c.journal.Append(live, nil); err != nil {
		c.w.failf("cannot clean: %v", err)
	}
	c.sink.Settle()
	c.sink.Records = slices.Delete(c.sink.Records, 0, c.w.rng.IntN(old+1))
	c.w.note("coordinator cleans")
}

func (c *coordinator) sync() {
	if c.syncing || c.sink.InFlight() == 0 {
		return
	}
	c.syncing = true
	delay := c.w.between(1, 6)
	if c.w.faulty() && c.w.chance(4) {
		delay = c.w.between(10, 80)
	}
	c.w.after(delay, func() {
		if c.syncing = false; c.sink.InFlight() > 0 {
			c.sink.Complete(nil)
		}
		c.sync()
	})
}

// ask sends a request. done gets nil after a timeout.
func (c *coordinator) ask(r state.Request, done func(*state.Result)) {
	w := c.w
	r.Key = key
	call(w, func(respond func(*state.Result)) {
		if w.now < c.downTo {
			return
		}
		appended := c.machine.Do(&r, func(result state.Result) {
			if w.Trace != nil {
				w.tracef("coordinator: %+v: %+v", r, result)
			}
			if errors.Is(result.Err, state.ErrInvalid) {
				w.failf("%v", result.Err)
			}
			c.reveal(result)
			respond(&result)
		})
		if appended && r.Op == state.OpWrite && r.Start == state.NoOffset {
			w.failf("a write without changes is appended")
		}
		if c.sync(); appended && w.faulty() && w.chance(2) {
			w.after(w.between(0, 3), c.failOver)
		}
	}, done)
}

func (c *coordinator) read(leaderEpoch int32, done func(*state.State)) {
	c.ask(state.Request{Op: state.OpRead, LeaderEpoch: leaderEpoch}, func(r *state.Result) {
		if r == nil || r.Err != nil {
			done(nil)
			return
		}
		done(&r.State)
	})
}

func (c *coordinator) write(leaderEpoch, stateEpoch int32, w queue.Write, done func(queue.Outcome)) {
	r := state.Request{Op: state.OpWrite, LeaderEpoch: leaderEpoch, StateEpoch: stateEpoch, Start: w.Start, Ranges: w.Ranges}
	c.ask(r, func(r *state.Result) {
		switch {
		case r != nil && r.Err == nil:
			done(queue.Written)
		case r != nil && state.Fenced(r.Err):
			done(queue.Fenced)
		default:
			done(queue.Unknown)
		}
	})
}

// insist repeats a request of the group's coordinator until it succeeds.
func (c *coordinator) insist(op state.Op, stateEpoch int32, start int64, then func()) {
	c.ask(state.Request{Op: op, StateEpoch: stateEpoch, Start: start}, func(r *state.Result) {
		if r != nil && r.Err == nil {
			then()
		} else {
			c.w.after(5, func() { c.insist(op, stateEpoch, start, then) })
		}
	})
}
