package storesim

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"runtime/debug"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/sim/events"
)

// All times are in milliseconds.
const (
	timeoutMs = 150  // of a call of another node
	slowMs    = 250  // the longest time that a slow request, or its answer, takes
	lateMs    = 1000 // the longest time after which a request still arrives
)

var errTimeout = errors.New("no answer")

// schedule is time, chance and the network.
type schedule struct {
	rng       *rand.Rand
	now       int64
	events    events.Queue[int64]
	processes []*process
	running   *process // nil while an event runs outside any process

	calmMs                   int64 // when the faults end
	lossPercent, slowPercent int
}

func (s *schedule) faulty() bool               { return s.now < s.calmMs }
func (s *schedule) chance(percent int) bool    { return s.rng.IntN(100) < percent }
func (s *schedule) fault(percent int) bool     { return percent > 0 && s.faulty() && s.chance(percent) }
func (s *schedule) between(lo, hi int64) int64 { return lo + s.rng.Int64N(hi-lo+1) }
func (s *schedule) nowMs() int64               { return s.now }
func (s *schedule) time() time.Time            { return time.UnixMilli(s.now) }
func pick[T any](s *schedule, from ...T) T     { return from[s.rng.IntN(len(from))] }

// lasting returns the length of a fault, which ends with all others at the latest.
func (s *schedule) lasting(maxMs int64) int64 {
	return max(min(s.between(20, maxMs), s.calmMs-s.now), 0)
}

func (s *schedule) after(ms int64, do func()) { s.events.Add(s.now+ms, do) }

// step runs the next event.
func (s *schedule) step() {
	at, do := s.events.Pop()
	s.now = at
	do()
}

// repeat calls do at random intervals with the given mean, for as long as while holds.
func (s *schedule) repeat(meanMs int64, while func() bool, do func()) {
	var again func()
	again = func() {
		if while() {
			do()
			s.after(s.between(1, 2*meanMs), again)
		}
	}
	s.after(s.between(1, 2*meanMs), again)
}

// send delivers a message never, once or twice, and possibly much later.
func (s *schedule) send(deliver func()) {
	if s.fault(s.lossPercent) {
		if s.chance(60) {
			s.after(s.lasting(lateMs), deliver)
		}
		if s.chance(60) {
			return
		}
	}
	if s.fault(s.slowPercent) {
		s.after(s.between(8, timeoutMs/2), deliver)
	} else {
		s.after(s.between(1, 8), deliver)
	}
}

// process is a coroutine. It runs only between two of its waits, and ends at a wait once alive returns false.
type process struct {
	s      *schedule
	alive  func() bool
	next   func() (struct{}, bool)
	yield  func(struct{}) bool
	stop   func()
	waits  int // identifies the current wait
	dozing bool
}

// stopped unwinds the stack of a process.
type stopped struct{}

func always() bool { return true }

func (s *schedule) spawn(alive func() bool, body func()) *process {
	p := &process{s: s, alive: alive}
	p.next, p.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if r := recover(); r != nil && r != (stopped{}) {
				panic(fmt.Sprintf("%v\n%s", r, debug.Stack()))
			}
		}()
		p.yield = yield
		body()
	})
	s.processes = append(s.processes, p)
	s.after(0, func() { p.resume(0) })
	return p
}

// loop spawns a process that calls do at random intervals with the given mean.
func (s *schedule) loop(meanMs int64, alive func() bool, do func()) *process {
	return s.spawn(alive, func() {
		for {
			s.doze(s.between(1, 2*meanMs))
			do()
		}
	})
}

// resume ends a wait, unless something else has.
func (p *process) resume(wait int) {
	if p.waits != wait {
		return
	}
	p.waits++
	if p.s.running, p.dozing = p, false; p.alive() {
		p.next()
	} else {
		p.stop()
	}
	p.s.running = nil
}

// sleep suspends the running process.
func (s *schedule) sleep(ms int64) {
	p := s.running
	wait := p.waits
	s.after(ms, func() { p.resume(wait) })
	if !p.yield(struct{}{}) {
		panic(stopped{})
	}
}

// doze is a sleep that wake ends.
func (s *schedule) doze(ms int64) {
	s.running.dozing = true
	s.sleep(ms)
}

func (p *process) wake(afterMs int64) {
	if p != nil && p.dozing {
		wait := p.waits
		p.s.after(afterMs, func() { p.resume(wait) })
	}
}

// within waits for a condition, and reports whether it came true in time.
func (s *schedule) within(ms int64, done func() bool) bool {
	for end, pause := s.now+ms, int64(8); !done(); pause = min(2*pause, 64) {
		if s.now >= end {
			return false
		}
		s.sleep(pause)
	}
	return true
}

// ask sends a request, and returns its first response.
func ask[T any](s *schedule, serve func() (T, error)) (response T, err error) {
	p := s.running
	wait := p.waits
	s.send(func() {
		r, refusal := serve()
		s.send(func() {
			if p.waits == wait {
				response, err = r, refusal
				p.resume(wait)
			}
		})
	})
	err = errTimeout
	s.sleep(timeoutMs)
	return response, err
}

// tell is ask for a request whose response has no content.
func tell(s *schedule, serve func() error) error {
	_, err := ask(s, func() (struct{}, error) { return struct{}{}, serve() })
	return err
}

// shuffled stands for parallel work: it calls do with 0 to n-1 in any order.
func (s *schedule) shuffled(n int, do func(i int)) {
	for _, i := range s.rng.Perm(n) {
		do(i)
	}
}

// shuffledAll is shuffled for work that can fail. It returns the first error.
func (s *schedule) shuffledAll(n int, do func(i int) error) (err error) {
	s.shuffled(n, func(i int) { err = cmp.Or(err, do(i)) })
	return err
}
