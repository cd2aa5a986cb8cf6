package statelog

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// shard is one partition across its terms. It holds the lock, and passes the log's completions to the machine.
type shard[M Machine] struct {
	h         *Host[M]
	partition int32
	term      atomic.Pointer[Term[M]] // nil if this node does not lead the partition

	mu       sync.Mutex // protects the machines of its terms, and builder
	builder  *recordbatch.Builder
	deadline atomic.Int64 // when the machine's next timer is due, since h.start, or noDeadline

	doneMu sync.Mutex // protects done; innermost lock
	done   []completion
}

// completion is the result of an append.
type completion struct {
	finish func(error)
	err    error
}

const noDeadline = int64(math.MaxInt64)

func newShard[M Machine](h *Host[M], partition int32) *shard[M] {
	s := &shard[M]{h: h, partition: partition, builder: recordbatch.NewBuilder()}
	s.deadline.Store(noDeadline)
	return s
}

// begin replaces the term old with one that starts to load after a delay. It returns false if old is not the current term. It does not block.
func (s *shard[M]) begin(old *Term[M], leaderEpoch int32, delay time.Duration) bool {
	t := &Term[M]{s: s, epoch: leaderEpoch, ready: make(chan struct{})}
	t.ctx, t.cancel = context.WithCancel(s.h.ctx)
	if !s.term.CompareAndSwap(old, t) {
		t.cancel()
		return false
	}
	if old != nil {
		old.end()
	}
	s.h.Go(func() { t.start(delay) })
	return true
}

// live returns the current term if it has a machine, with its time set. The caller holds the lock.
func (s *shard[M]) live() *Term[M] {
	t := s.term.Load()
	if t == nil || t.j == nil {
		return nil
	}
	t.j.Now = time.Now()
	return t
}

// tick fires the machine's timers.
func (s *shard[M]) tick() {
	s.mu.Lock()
	defer s.unlock()
	if t := s.live(); t != nil {
		t.j.Tick()
	}
}

// queued returns a function for the log, which makes finish run under the lock. It never waits: it either acquires the lock or leaves the
// result to its holder (L11).
func (s *shard[M]) queued(finish func(error)) func(error) {
	return func(err error) {
		s.doneMu.Lock()
		s.done = append(s.done, completion{finish, err})
		s.doneMu.Unlock()
		if s.mu.TryLock() {
			s.unlock()
		}
	}
}

// unlock runs the queued completions and releases the lock.
func (s *shard[M]) unlock() {
	for {
		s.takeDone()
		s.mu.Unlock()
		if !s.hasDone() || !s.mu.TryLock() {
			return
		}
	}
}

func (s *shard[M]) hasDone() bool {
	s.doneMu.Lock()
	defer s.doneMu.Unlock()
	return len(s.done) > 0
}

// takeDone runs completions, reloads a machine that is ahead of its log, and publishes when the next timer is due.
func (s *shard[M]) takeDone() {
	s.doneMu.Lock()
	done := s.done
	s.done = nil
	s.doneMu.Unlock()
	if len(done) > 0 {
		s.live()
	}
	for _, d := range done {
		d.finish(d.err)
	}
	next := noDeadline
	switch t := s.term.Load(); {
	case t == nil || t.j == nil:
	case t.j.broken != nil:
		s.reload(t)
	default:
		if at, ok := t.j.Timers.Next(); ok {
			next = int64(at.Sub(s.h.start))
		}
		if t.needsCleaning() {
			wake(s.h.cleanWake)
		}
	}
	if s.deadline.Swap(next) != next && next < s.h.sleep.Load() {
		wake(s.h.timerWake)
	}
}

// reload replaces a term whose machine may differ from its log (L6). The caller holds the lock.
func (s *shard[M]) reload(t *Term[M]) {
	o := &s.h.o
	if errors.Is(t.j.broken, ErrNotCoordinator) { // the metadata image that says so is in flight
		o.Logger.Info(o.Messages.Deposed, "partition", s.partition, "leader_epoch", t.epoch)
		t.j.Drop(t.m, ErrNotCoordinator)
	} else {
		o.Logger.Error(o.Messages.Reloading, "partition", s.partition, "error", t.j.broken)
		t.j.Drop(t.m, ErrNotAvailable)
	}
	s.begin(t, t.epoch, loadRetryMin)
}
