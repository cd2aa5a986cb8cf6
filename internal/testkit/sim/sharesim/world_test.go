package sharesim

import (
	"fmt"
	"math/rand/v2"

	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/testkit/sim/events"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

// Times are in milliseconds.
const (
	faultsEndMs = 1500
	drainedByMs = 60_000
	timeoutMs   = 40
)

type world struct {
	seeds.Run
	rng     *rand.Rand
	now     int64
	events  events.Queue[int64]
	failure string
	drained bool
	seen    map[string]int // how often each situation of interest occurred

	settings      queue.Settings
	readCommitted bool
	latest        bool // share.auto.offset.reset
	lossPercent   int

	log         log
	coordinator *coordinator
	leaders     []*leader // the last one is in office
	consumers   []*consumer
	members     int
	eras        []*era // by state epoch
	resetting   bool
}

// run runs one seed and returns the first violation, if any.
func run(o seeds.Run) (failure string, seen map[string]int) {
	w := &world{Run: o, rng: rand.New(rand.NewPCG(o.Seed, 932)), seen: map[string]int{}}
	w.setUp()
	for w.failure == "" && !w.drained {
		at, do := w.events.Pop()
		w.now = at
		do()
	}
	return w.failure, w.seen
}

func (w *world) setUp() {
	w.settings = queue.Settings{LockMs: w.between(30, 150), DeliveryLimit: int16(w.between(2, 6)), MaxInFlight: w.between(2, 30), Renew: true}
	w.readCommitted, w.latest, w.lossPercent = w.chance(50), w.chance(50), w.rng.IntN(4)*4
	w.tracef("%+v, read_committed %v, latest %v", w.settings, w.readCommitted, w.latest)
	w.log, w.eras = log{w: w}, []*era{nil} // state epochs begin at 1
	w.coordinator = newCoordinator(w)
	w.elect()
	w.startEra(state.OpInitialize, queue.NoOffset)
	w.repeat(20, w.log.produce)
	for _, fault := range []func(){w.elect, w.unload, w.coordinator.failOver, w.coordinator.clean, w.log.compact, w.log.retain, w.administer} {
		if w.chance(65) {
			w.repeat(w.between(80, 700), fault)
		}
	}
	w.after(faultsEndMs, w.log.endTransactions)
	w.after(faultsEndMs+1, w.awaitDrained)
}

func (w *world) faulty() bool               { return w.now < faultsEndMs }
func (w *world) chance(percent int) bool    { return w.rng.IntN(100) < percent }
func (w *world) between(lo, hi int64) int64 { return lo + w.rng.Int64N(hi-lo+1) }

func (w *world) tracef(format string, args ...any) {
	if w.Trace != nil {
		w.Trace("%5d %s", w.now, fmt.Sprintf(format, args...))
	}
}

// note counts a situation that the seeds must reach.
func (w *world) note(situation string) {
	w.seen[situation]++
	w.tracef("%s", situation)
}

func (w *world) failf(format string, args ...any) {
	if w.failure == "" {
		w.failure = fmt.Sprintf("at %d ms: ", w.now) + fmt.Sprintf(format, args...)
	}
}

func (w *world) after(ms int64, do func()) { w.events.Add(w.now+ms, do) }

// repeat calls do at random intervals with the given mean, until the faults end.
func (w *world) repeat(meanMs int64, do func()) {
	w.after(w.between(1, 2*meanMs), func() {
		if w.faulty() {
			do()
			w.repeat(meanMs, do)
		}
	})
}

// send delivers a message never, once or twice, and possibly much later.
func (w *world) send(deliver func()) {
	if w.faulty() && w.chance(w.lossPercent) {
		if w.chance(50) {
			w.after(w.between(10, 300), deliver)
		}
		if w.chance(60) {
			return
		}
	}
	w.after(w.between(0, 3), deliver)
}

// call sends a request. It calls done once: with the first response, or with the zero value after
// a timeout.
func call[T any](w *world, serve func(respond func(T)), done func(T)) {
	finished := false
	finish := func(response T) {
		if !finished {
			finished = true
			done(response)
		}
	}
	w.send(func() { serve(func(response T) { w.send(func() { finish(response) }) }) })
	w.after(timeoutMs, func() {
		var none T
		finish(none)
	})
}
