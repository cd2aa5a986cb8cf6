package sharesim

import (
	"container/heap"
	"fmt"
	"math/rand/v2"

	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
)

// Times are in milliseconds.
const (
	faultsEndMs = 1500
	drainedByMs = 60_000
	timeoutMs   = 40
)

type options struct {
	seed    uint64
	noCheck bool // the seeded mistake for Q20, which is a rule for the caller of package queue
	trace   func(format string, args ...any)
}

type event struct {
	at, number int64
	do         func()
}

type events []event

func (e events) Len() int      { return len(e) }
func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e events) Less(i, j int) bool {
	return e[i].at < e[j].at || e[i].at == e[j].at && e[i].number < e[j].number
}
func (e *events) Push(x any) { *e = append(*e, x.(event)) }
func (e *events) Pop() any {
	last := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return last
}

type world struct {
	options
	rng            *rand.Rand
	now, scheduled int64
	events         events
	failure        string
	drained        bool
	seen           map[string]int // how often each situation of interest occurred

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
func run(o options) (failure string, seen map[string]int) {
	w := &world{options: o, rng: rand.New(rand.NewPCG(o.seed, 932)), seen: map[string]int{}}
	defer func() {
		if p := recover(); p != nil {
			if o.trace != nil {
				panic(p)
			}
			failure, seen = fmt.Sprint("panic: ", p), w.seen
		}
	}()
	w.setUp()
	for w.failure == "" && !w.drained {
		e := heap.Pop(&w.events).(event)
		w.now = e.at
		e.do()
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
	if w.trace != nil {
		w.trace("%5d %s", w.now, fmt.Sprintf(format, args...))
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

func (w *world) after(ms int64, do func()) {
	w.scheduled++
	heap.Push(&w.events, event{w.now + ms, w.scheduled, do})
}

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
