package replica

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/flow"
)

// This file makes heavy writers wait before they append. Package flow decides who waits.

// ErrNotAdmitted is returned when a batch has waited for its turn until its deadline. It was not appended.
var ErrNotAdmitted = errors.New("not admitted in time")

// Writer is the account of one client connection. The zero value is ready for use.
type Writer = flow.Writer

// admission is the gate through which clients' batches enter this node's disk and streams.
type admission struct {
	started time.Time
	spare   sync.Pool    // of *Turn
	waits   atomic.Int64 // batches that had to wait
	waited  atomic.Int64 // nanoseconds, summed over those whose wait has ended

	mu      sync.Mutex // guards the rest, all writers, and sender.queue; after Replica.mu in the lock order
	gate    flow.Gate
	disk    flow.Queue
	check   *time.Timer   // calls checkLine; nil until a batch has waited
	checkAt time.Duration // when it will; 0 if it is not running
}

// AdmissionStats describes the waits of heavy writers.
type AdmissionStats struct {
	Waits       int64         // batches that had to wait for their turn
	Waited      time.Duration // how long they have waited in total
	Waiting     int           // connections that wait now
	WindowBytes int64         // what heavy writers may have queued for this node's disk
}

// Admission returns the statistics of the admission of clients' batches.
func (s *Set) Admission() AdmissionStats {
	a := &s.admission
	a.mu.Lock()
	defer a.mu.Unlock()
	return AdmissionStats{
		Waits:       a.waits.Load(),
		Waited:      time.Duration(a.waited.Load()),
		Waiting:     a.gate.Waiting(),
		WindowBytes: a.disk.Limit(a.now()),
	}
}

func (a *admission) now() time.Duration { return time.Since(a.started) }

// admit wakes the waiting turns that have room, and makes sure that the others are checked again. mu is held.
func (a *admission) admit(now time.Duration) {
	a.gate.Admit(now, func(t *flow.Ticket) { t.Owner.(*Turn).admitted <- struct{}{} })
	if a.gate.Waiting() == 0 {
		return
	}
	within := a.gate.CheckWithin()
	if a.checkAt != 0 && a.checkAt <= now+within {
		return
	}
	a.checkAt = now + within
	if a.check == nil {
		a.check = time.AfterFunc(within, a.checkLine)
	} else {
		a.check.Reset(within)
	}
}

func (a *admission) checkLine() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.checkAt = 0
	a.admit(a.now())
}

// progress records that a follower's node has received or persisted more bytes.
func (a *admission) progress(q *flow.Queue) {
	a.mu.Lock()
	defer a.mu.Unlock()
	q.Progress(a.now())
}

// share records that light writers use a queue.
func (a *admission) share(q *flow.Queue) {
	a.mu.Lock()
	defer a.mu.Unlock()
	q.Share(a.now())
}

// shared reports whether light writers have recently used a queue.
func (a *admission) shared(q *flow.Queue) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return q.Shared(a.now())
}

// diskSharedRecently reports whether light writers have used this node's disk a moment ago.
func (a *admission) diskSharedRecently() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.disk.SharedRecently(a.now())
}

// Turn is the permission to append one batch. Its holder must end it with Appended or Cancel, and must
// not wait for anything slow before that, because the batch already counts as queued.
type Turn struct {
	r        *Replica
	ticket   flow.Ticket
	admitted chan struct{} // capacity 1
	shares   []turnShare   // one for each queue of the ticket, in the same order
}

// turnShare is a batch in one queue. It leaves when that replica has the log up to end on its disk.
type turnShare struct {
	turn  *Turn
	queue int
	link  *link // nil for this node's disk
	end   int64
	next  *turnShare
}

// newTurn returns an unused turn.
func (a *admission) newTurn() *Turn {
	if t, ok := a.spare.Get().(*Turn); ok {
		return t
	}
	t := &Turn{admitted: make(chan struct{}, 1)}
	t.ticket.Owner = t
	return t
}

// RequestTurn asks for the permission to append a batch of n bytes, after which the same request has
// following more. If admitted is false, the caller must call Wait.
func (r *Replica) RequestTurn(w *Writer, n, following int) (t *Turn, admitted bool) {
	a := &r.set.admission
	t = a.newTurn()
	t.r = r
	t.ticket.Writer = w
	t.ticket.Topic = &r.traffic.turns
	t.ticket.Bytes = int64(n)
	t.ticket.Following = int64(following)
	t.use(&a.disk, nil)
	r.mu.Lock()
	for _, l := range r.allLinks() {
		if r.paces(l) {
			t.use(&l.live.queue, l)
		}
	}
	r.mu.Unlock()

	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.now()
	admitted = a.gate.Request(&t.ticket, now)
	if t.ticket.FromLightWriter(now) {
		for i := range t.shares[1:] {
			t.shares[i+1].link.live.noteLight()
		}
	}
	a.admit(now)
	if admitted {
		return t, true
	}
	select {
	case <-t.admitted:
		return t, true
	default:
		a.waits.Add(1)
		return t, false
	}
}

func (t *Turn) use(q *flow.Queue, l *link) {
	t.ticket.Use(q)
	t.shares = append(t.shares, turnShare{turn: t, queue: len(t.shares), link: l})
}

// Wait waits until the turn has come. It returns ErrNotAdmitted at the deadline, or when ctx ends. The
// turn is over then, and must not be used.
func (t *Turn) Wait(ctx context.Context, deadline time.Time) error {
	a := &t.r.set.admission
	began := time.Now()
	defer func() { a.waited.Add(int64(time.Since(began))) }()
	late := time.NewTimer(deadline.Sub(began))
	defer late.Stop()
	select {
	case <-t.admitted:
		return nil
	case <-late.C:
	case <-ctx.Done():
	}
	a.mu.Lock()
	withdrawn := a.gate.Withdraw(&t.ticket)
	a.mu.Unlock()
	if !withdrawn {
		<-t.admitted
		return nil
	}
	t.recycle()
	return ErrNotAdmitted
}

// Cancel ends a turn in which nothing was appended.
func (t *Turn) Cancel() {
	var gone shareList
	for i := range t.shares {
		gone.add(&t.shares[i])
	}
	t.r.set.admission.release(shareList{}, gone)
}

// Appended ends a turn whose batch was appended in a leader epoch, and ends at an offset. The batch counts
// as queued until this node and the in-sync followers have it on disk, whatever its producer waits for.
func (t *Turn) Appended(epoch int32, end int64) {
	r := t.r
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leading == nil || r.leading.Epoch() != epoch {
		t.Cancel()
		return
	}
	var gone shareList
	for i := range t.shares {
		share := &t.shares[i]
		share.end = end
		switch l := share.link; {
		case l == nil:
			r.unsynced.add(share)
		case linkTo(r.links.Load(), l.node) == l:
			l.unacked.add(share)
		default:
			gone.add(share)
		}
	}
	r.set.admission.release(shareList{}, gone)
	r.settleTurns() // the batch may be durable already
}

func (t *Turn) recycle() {
	a := &t.r.set.admission
	t.r = nil
	t.ticket.Reset()
	clear(t.shares)
	t.shares = t.shares[:0]
	a.spare.Put(t)
}

// paces reports whether writers have to keep to the pace of a follower: it is in sync and takes pushes.
// mu is held.
func (r *Replica) paces(l *link) bool {
	return r.leading != nil && r.leading.Paces(l.node)
}

// settleTurns takes the batches out of the queues that no longer hold them. It must be called after
// each change of the role, the ISR, the durable end, or the state of a follower. mu is held.
func (r *Replica) settleTurns() {
	var durable, gone shareList
	leads := r.leading != nil && r.leads.Load()
	if !leads {
		r.unsynced.moveAll(&gone)
	} else if r.unsynced.first != nil {
		r.unsynced.moveUpTo(r.leading.DurableEnd(), &durable)
	}
	for _, l := range r.allLinks() {
		if l.unacked.first == nil {
			continue
		}
		if leads && r.paces(l) {
			l.unacked.moveUpTo(r.leading.Progress(l.node).Match, &durable)
		} else {
			l.unacked.moveAll(&gone)
		}
	}
	r.set.admission.release(durable, gone)
}

// forgetTurns takes the batches out of the queue of a link that is being removed. mu is held.
func (l *link) forgetTurns() {
	var gone shareList
	l.unacked.moveAll(&gone)
	l.r.set.admission.release(shareList{}, gone)
}

// noteInternalWrite records a write of the cluster itself, such as an offset commit or a marker. It never
// waits, and shortens the windows as a light client does.
func (r *Replica) noteInternalWrite() {
	a := &r.set.admission
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.now()
	a.disk.Share(now)
	for _, l := range r.allLinks() {
		l.live.queue.Share(now)
		l.live.noteLight()
	}
}

// release takes batches out of their queues: those that are durable there, and those that are gone for
// another reason.
func (a *admission) release(durable, gone shareList) {
	if durable.first == nil && gone.first == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.now()
	durable.release(true, now)
	gone.release(false, now)
	a.admit(now)
}

// shareList is a list of shares in the order in which they were added. Concurrent appends may add their
// shares slightly out of order, which delays the release of one until that of the other.
type shareList struct {
	first, last *turnShare
}

func (l *shareList) add(s *turnShare) {
	s.next = nil
	if l.first == nil {
		l.first = s
	} else {
		l.last.next = s
	}
	l.last = s
}

// moveUpTo moves the leading shares that end at or below an offset to another list.
func (l *shareList) moveUpTo(end int64, to *shareList) {
	for l.first != nil && l.first.end <= end {
		s := l.first
		l.first = s.next
		to.add(s)
	}
	if l.first == nil {
		l.last = nil
	}
}

func (l *shareList) moveAll(to *shareList) { l.moveUpTo(math.MaxInt64, to) }

// release takes all shares out of their queues. admission.mu is held.
func (l *shareList) release(durable bool, now time.Duration) {
	for s := l.first; s != nil; {
		turn, next := s.turn, s.next
		if turn.ticket.Release(s.queue, durable, now) {
			turn.recycle()
		}
		s = next
	}
}
