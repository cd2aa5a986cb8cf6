package mirrorsim

import (
	"iter"
	"math/rand/v2"

	"github.com/chronik-io/chronik/internal/testkit/sim/events"
)

// timeoutMs is how long a caller waits for a response that should come at once. All times are in milliseconds.
const timeoutMs = 150

// schedule is time, chance and the network.
type schedule struct {
	rng       *rand.Rand
	now       int64
	events    events.Queue[int64]
	processes []*process

	calmMs      int64 // when the faults end
	lossPercent int
}

func (s *schedule) faulty() bool               { return s.now < s.calmMs }
func (s *schedule) chance(percent int) bool    { return s.rng.IntN(100) < percent }
func (s *schedule) fault(percent int) bool     { return s.faulty() && s.chance(percent) }
func (s *schedule) between(lo, hi int64) int64 { return lo + s.rng.Int64N(hi-lo+1) }

func pick[T any](s *schedule, from []T) T { return from[s.rng.IntN(len(from))] }

func (s *schedule) after(ms int64, do func()) { s.events.Add(s.now+ms, do) }

// step runs the next event.
func (s *schedule) step() {
	at, do := s.events.Pop()
	s.now = at
	do()
}

// repeat calls do at random intervals with the given mean, for as long as while holds.
func (s *schedule) repeat(meanMs int64, while func() bool, do func()) {
	s.after(s.between(1, 2*meanMs), func() {
		if while() {
			do()
			s.repeat(meanMs, while, do)
		}
	})
}

// send delivers a message never, once or twice, and possibly much later.
func (s *schedule) send(deliver func()) {
	if s.fault(s.lossPercent) {
		if s.chance(60) {
			s.after(s.between(20, 2500), deliver)
		}
		if s.chance(60) {
			return
		}
	}
	s.after(s.between(1, 15), deliver)
}

// process is a coroutine. It runs only between two of its waits, and ends at a wait once alive returns false.
type process struct {
	*schedule
	alive func() bool
	next  func() (struct{}, bool)
	yield func(struct{}) bool
	stop  func()
	waits int // identifies the current wait
}

// stopped unwinds the stack of a process.
type stopped struct{}

func always() bool { return true }

func (s *schedule) spawn(alive func() bool, body func(p *process)) {
	p := &process{schedule: s, alive: alive}
	p.next, p.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if r := recover(); r != nil && r != (stopped{}) {
				panic(r)
			}
		}()
		p.yield = yield
		body(p)
	})
	s.processes = append(s.processes, p)
	s.after(0, func() { p.resume(0) })
}

// resume ends a wait, unless something else has.
func (p *process) resume(wait int) {
	if p.waits != wait {
		return
	}
	if p.waits++; p.alive() {
		p.next()
	} else {
		p.stop()
	}
}

func (p *process) sleep(ms int64) {
	wait := p.waits
	p.after(ms, func() { p.resume(wait) })
	if !p.yield(struct{}{}) {
		panic(stopped{})
	}
}

// await sends a request, and returns its first response; ok is false after an error or a timeout.
func await[T any](p *process, timeoutMs int64, serve func(respond func(response T, ok bool))) (response T, ok bool) {
	wait := p.waits
	p.send(func() {
		serve(func(r T, served bool) {
			p.send(func() {
				if p.waits == wait {
					response, ok = r, served
					p.resume(wait)
				}
			})
		})
	})
	p.sleep(timeoutMs)
	return response, ok
}

// ask is await for a request that is served at once.
func ask[T any](p *process, serve func() (T, bool)) (response T, ok bool) {
	return await(p, timeoutMs, func(respond func(T, bool)) { respond(serve()) })
}

// tell is ask for a request whose response has no content.
func tell(p *process, serve func() bool) bool {
	_, ok := ask(p, func() (struct{}, bool) { return struct{}{}, serve() })
	return ok
}
