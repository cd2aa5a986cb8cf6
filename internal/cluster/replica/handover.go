package replica

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

const (
	// handOverBatch is how many partitions are handed over at a time. None of them accepts records until all
	// of them are proposed.
	handOverBatch = 1000
	// gatherWithin is how long hand-overs wait for each other. A client that fetches metadata while only some
	// leaders have changed does not refresh it for seconds.
	gatherWithin = 250 * time.Millisecond
	// handOverLook is how often the progress of hand-overs is checked.
	handOverLook = 5 * time.Millisecond
)

var (
	// errNoSuccessor is returned when no other replica is in sync, in service and connected.
	errNoSuccessor = errors.New("no other in-sync replica can lead")
	// errNotHandedOver is returned when the target did not reach the log's end in time, or the controller did
	// not answer.
	errNotHandedOver = errors.New("the next leader did not catch up in time")
)

// Leaderships returns a hand-over to AnyReplica for each partition that this node leads and that another
// in-sync replica in service can lead.
func (s *Set) Leaderships(im *metadata.Image) []metadata.HandOver {
	var all []metadata.HandOver
	for _, r := range s.All() {
		if !r.leads.Load() {
			continue
		}
		_, p := im.Partition(r.id.Topic, r.id.Partition)
		if p == nil || p.Leader != s.o.NodeID {
			continue
		}
		if slices.ContainsFunc(p.ISR, func(id int32) bool { return id != s.o.NodeID && im.InService(id) }) {
			all = append(all, metadata.HandOver{TopicID: r.id.Topic, Partition: r.id.Partition, LeaderEpoch: p.LeaderEpoch,
				From: s.o.NodeID, To: core.AnyReplica})
		}
	}
	return all
}

// HandOver hands partitions that this node leads over to other in-sync replicas (G20) and returns an outcome
// for each: nil if another node leads. It returns when all outcomes are known or ctx is done; by then no
// appends are held. It processes handOverBatch partitions at a time.
func (s *Set) HandOver(ctx context.Context, moves []metadata.HandOver) []error {
	return s.handOver(ctx, moves, (*core.Leader).HandOver)
}

// HandOverToAny is HandOver with targets that are only preferred: another replica leads if the target is slow or cannot lead.
func (s *Set) HandOverToAny(ctx context.Context, moves []metadata.HandOver) []error {
	return s.handOver(ctx, moves, (*core.Leader).HandOverToAny)
}

// handOverStart is the method that starts a hand-over.
type handOverStart func(c *core.Leader, to int32, nowMs int64) bool

func (s *Set) handOver(ctx context.Context, moves []metadata.HandOver, start handOverStart) []error {
	results := make([]error, 0, len(moves))
	for some := range slices.Chunk(moves, handOverBatch) {
		if ctx.Err() != nil && len(results) > 0 { // further batches would only hold appends and give up
			results = append(results, slices.Repeat([]error{errNotHandedOver}, len(some))...)
			continue
		}
		results = append(results, s.handOverSome(ctx, some, start)...)
	}
	return results
}

func (s *Set) handOverSome(ctx context.Context, moves []metadata.HandOver, start handOverStart) []error {
	results := make([]error, len(moves))
	open := make([]int, 0, len(moves))
	began := time.Now()
	s.gather.Store(true)
	defer s.gather.Store(false)
	for i := range moves {
		if results[i] = s.beginHandOver(&moves[i], start); results[i] == nil {
			open = append(open, i)
		}
	}
	t := time.NewTicker(handOverLook)
	defer t.Stop()
	for len(open) > 0 {
		select {
		case <-t.C:
		case <-ctx.Done():
		}
		over := ctx.Err() != nil
		if s.gather.Load() && (time.Since(began) > gatherWithin || !slices.ContainsFunc(open, func(i int) bool { return !s.handOverDue(&moves[i]) })) {
			s.gather.Store(false)
			s.kickISR()
		}
		open = slices.DeleteFunc(open, func(i int) bool {
			m := &moves[i]
			r := s.Get(m.TopicID, m.Partition)
			if r == nil {
				results[i] = ErrNotLeader
				return true
			}
			done, err := r.handedOver(m.LeaderEpoch, over)
			results[i] = err
			return done
		})
	}
	return results
}

// handOverDue reports whether a hand-over is ready to be proposed, or has ended.
func (s *Set) handOverDue(m *metadata.HandOver) bool {
	r := s.Get(m.TopicID, m.Partition)
	if r == nil {
		return true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leading == nil || !r.leading.HandingOver() || r.leading.HandOverDue(s.nowMs())
}

func (s *Set) beginHandOver(m *metadata.HandOver, start handOverStart) error {
	r := s.Get(m.TopicID, m.Partition)
	if r == nil {
		return ErrNotLeader
	}
	r.mu.Lock()
	now := s.nowMs()
	var own *Waiter
	var err error
	switch {
	case r.leading == nil || !r.leads.Load() || r.leading.Epoch() != m.LeaderEpoch:
		err = ErrNotLeader
	case !start(r.leading, m.To, now):
		err = errNoSuccessor
	default:
		own = r.stepHandOver(now)
	}
	r.mu.Unlock()
	finish(own, nil)
	return err
}

// handedOver reports whether a hand-over that was started in a leader epoch has ended, and its outcome. over
// ends it.
func (r *Replica) handedOver(epoch int32, over bool) (done bool, err error) {
	r.mu.Lock()
	c := r.leading
	if c == nil || c.Epoch() != epoch {
		leads := r.leader.Load()
		r.mu.Unlock()
		if leads == metadata.NoLeader || leads == r.set.o.NodeID {
			return true, ErrNotLeader
		}
		return true, nil
	}
	now := r.set.nowMs()
	if over {
		c.GiveUpHandOver(now)
	}
	own := r.stepHandOver(now)
	r.kickHandOver()
	done = over || !c.HandingOver()
	r.mu.Unlock()
	finish(own, nil)
	if done {
		return true, errNotHandedOver
	}
	return false, nil
}

// stepHandOver advances a hand-over and returns the waiters with acks=1 that can now be answered. mu is held.
func (r *Replica) stepHandOver(nowMs int64) *Waiter {
	c := r.leading
	if c == nil || !c.HandingOver() && !r.held && !r.leaving {
		return nil
	}
	r.leaving = c.MayBeReplaced()
	if c.StepHandOver(nowMs, r.held) {
		if !r.held {
			r.held = true
			r.log.Hold(true)
			c.StepHandOver(nowMs, true) // the next leader needs everything that the log has now
		}
	} else {
		r.resume()
	}
	return r.own.takeUpTo(min(r.log.DurableEnd(), c.AckLimit()))
}

// kickHandOver triggers the proposal of a hand-over that has become due. mu is held.
func (r *Replica) kickHandOver() {
	if r.leading.HandingOver() && r.leading.HandOverDue(r.set.nowMs()) {
		r.set.kickISR()
	}
}

// resume ends the hold on clients' appends. mu is held.
func (r *Replica) resume() {
	if r.held {
		r.held = false
		r.log.Hold(false)
		r.wakeLocked()
	}
}

// handed records how far the next leader has replicated this node's appends of an epoch; end is 0 if that
// is unknown.
type handed struct {
	epoch          int32
	end, committed int64
}

// has reports whether a record that was appended just before a hand-over counts as acknowledged, although its
// wait begins only now. Without this its producer would resend a record that the next leader already has.
func (h *handed) has(epoch int32, end int64, all bool) bool {
	return epoch == h.epoch && end <= h.end && (!all || end <= h.committed)
}

// AwaitHandOver waits until clients' appends are no longer held: another node leads, or this one continues to
// lead.
func (r *Replica) AwaitHandOver(ctx context.Context) {
	w := NewFetchWaiter()
	w.Watch([]*Replica{r})
	defer w.Stop()
	for {
		r.mu.Lock()
		held := r.held && r.leads.Load()
		r.mu.Unlock()
		if !held {
			return
		}
		select {
		case <-w.C:
		case <-ctx.Done():
			return
		}
	}
}
