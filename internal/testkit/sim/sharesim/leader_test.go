package sharesim

import (
	"math"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
)

// leader is one leader epoch of the partition. It never learns that it was deposed.
type leader struct {
	w       *world
	epoch   int32
	deposed bool
	end     int64 // of its log, if deposed
	loading bool
	share   *share
}

// share is a loaded share partition, with what package share adds to it.
type share struct {
	*queue.Partition
	leader     *leader
	stateEpoch int32
	begun      queue.Ticket    // stores the first start offset
	checked    map[string]bool // members that may acquire (Q20)
	waiting    []waiter
	timerAt    int64
	backingOff bool
	cutOffTo   int64 // its writes are delayed until then
	observer
}

type waiter struct {
	ticket  queue.Ticket
	confirm func()
}

func (w *world) leader() *leader { return w.leaders[len(w.leaders)-1] }

func (w *world) elect() {
	if len(w.leaders) > 0 {
		w.leader().deposed, w.leader().end = true, w.log.visibleEnd()
	}
	w.leaders = append(w.leaders, &leader{w: w, epoch: int32(len(w.leaders))})
	w.note("leader elected")
}

// unload makes the leader forget the share partition, as it does with an idle one. It is loaded
// again in the same leader epoch, possibly before an earlier write arrives.
func (w *world) unload() {
	if s := w.leader().share; s != nil && !s.Stored(s.begun) {
		return // Q1
	}
	w.leader().share = nil
	w.note("share partition unloaded")
}

func (l *leader) visibleEnd() int64 {
	if l.deposed {
		return l.end
	}
	return l.w.log.visibleEnd()
}

func (l *leader) load() {
	if l.loading {
		return
	}
	l.loading = true
	w := l.w
	w.coordinator.read(l.epoch, func(st *state.State) {
		if l.loading = false; st == nil {
			return
		}
		w.tracef("leader %d loads %+v", l.epoch, *st)
		p, err := queue.New(w.settings, st.Start, st.Ranges)
		if err != nil {
			w.failf("%v", err)
			return
		}
		if done := p.Count().Done; p.Start() == st.Start && min(done, math.MaxInt32) != int64(st.Completed) {
			w.failf("the lag counts %d done offsets instead of %d", st.Completed, done)
		}
		s := &share{Partition: p, leader: l, stateEpoch: st.StateEpoch, checked: map[string]bool{}}
		s.observer = observer{w: w, p: p, era: w.eras[st.StateEpoch], locks: map[int64]lock{}, counts: map[int64]int16{}}
		if w.faulty() && (w.chance(10) || st.Start == queue.NoOffset && w.chance(40)) {
			s.cutOffTo = w.now + w.between(20, 300)
		}
		if l.share = s; w.latest {
			p.Begin(l.visibleEnd())
		} else {
			p.Begin(w.log.start)
		}
		if st.Start == queue.NoOffset {
			s.begun = p.Pending()
		}
		s.settle()
	})
}

func (s *share) live() bool { return s.leader.share == s }

// fetch reads the log and acquires later, so that other requests come in between.
func (l *leader) fetch(f queue.Fetch, era *era, respond func([]queue.Range)) {
	w, s := l.w, l.share
	if s == nil {
		l.load()
		respond(nil)
		return
	}
	if !s.checked[f.Member] && w.Mistake != callersMistake {
		s.check(f.Member)
		respond(nil)
		return
	}
	s.AdvanceStart(w.log.start)
	s.logStartMoved()
	s.settle()
	from, _, ok := s.Next()
	if !ok || from >= l.visibleEnd() {
		respond(nil)
		return
	}
	read := w.log.read(from, l.visibleEnd())
	w.after(w.between(0, 2), func() {
		if !s.live() {
			return
		}
		if read.Confirmed = !l.deposed; l.deposed {
			w.note("fetch from a deposed leader")
		}
		before := s.Count().InFlight
		g := s.Acquire(f, read, w.now)
		w.tracef("leader %d: %+v reads %+v and gets %+v", l.epoch, f, read, g.Ranges)
		s.checkLimits(f, &read, g, before)
		s.granted(f.Member, era, &read, g)
		s.settle()
		respond(g.Ranges)
	})
}

// check asks the coordinator whether the partition is fenced (Q20).
func (s *share) check(member string) {
	s.w.coordinator.write(s.leader.epoch, s.stateEpoch, queue.Write{Start: queue.NoOffset}, func(o queue.Outcome) {
		if s.checked[member] = s.checked[member] || o == queue.Written; o == queue.Fenced && s.live() {
			s.w.note("fenced by a check")
			s.Finish(o)
			s.settle()
		}
	})
}

func (l *leader) acknowledge(member string, acks []queue.Ack, respond func(bool)) {
	s := l.share
	if s == nil {
		respond(true)
		return
	}
	ticket, err := s.Acknowledge(member, acks, l.w.now)
	l.w.tracef("leader %d: %s acknowledges %v: ticket %d, %v", l.epoch, member, acks, ticket, err)
	if confirmed := s.acknowledged(member, acks, err); err != nil {
		respond(true)
	} else {
		s.waiting = append(s.waiting, waiter{ticket, func() { confirmed(); respond(true) }})
	}
	s.settle()
}

func (l *leader) closeSession(member string) {
	if s := l.share; s != nil {
		l.w.tracef("leader %d: %s closes", l.epoch, member)
		s.ReleaseMember(member)
		s.unlockIf("session closed with locks", func(k lock) bool { return k.member == member })
		s.settle()
	}
}

// settle does what follows every change: answers, the next write, and the timer.
func (s *share) settle() {
	s.waiting = slices.DeleteFunc(s.waiting, func(a waiter) bool {
		if s.Stored(a.ticket) {
			a.confirm()
		}
		return s.Stored(a.ticket)
	})
	if s.Fenced() {
		s.leader.share = nil
		return
	}
	s.checkLocks()
	s.write()
	if at, ok := s.Deadline(); ok && (s.timerAt == 0 || at < s.timerAt) {
		s.timerAt = at
		s.w.after(max(1, at-s.w.now), s.expire)
	}
}

func (s *share) expire() {
	if s.live() && s.timerAt <= s.w.now {
		s.timerAt = 0
		s.Expire(s.w.now)
		s.unlockIf("lock timed out", func(k lock) bool { return k.deadline <= s.w.now })
		s.settle()
	}
}

func (s *share) write() {
	if s.backingOff {
		return
	}
	write, ok := s.TakeWrite()
	if !ok {
		return
	}
	w := s.w
	w.tracef("leader %d writes %+v", s.leader.epoch, write)
	s.checkWrite(write)
	w.after(max(0, s.cutOffTo-w.now), func() { s.send(write) })
}

func (s *share) send(write queue.Write) {
	w := s.w
	w.coordinator.write(s.leader.epoch, s.stateEpoch, write, func(o queue.Outcome) {
		if !s.live() {
			return
		}
		w.note([...]string{queue.Unknown: "write with unknown outcome", queue.Written: "write stored", queue.Fenced: "write fenced"}[o])
		if s.Finish(o); o == queue.Unknown {
			s.backingOff = true
			w.after(5, func() {
				if s.backingOff = false; s.live() {
					s.settle()
				}
			})
		}
		s.settle()
	})
}
