package share

import (
	"context"
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

const (
	// confirmWait is how long a request waits for the confirmation that this node leads (R18).
	confirmWait = time.Second
	confirmPoll = 10 * time.Millisecond
	// turnWait is how long a fetch stays in line beyond its maximum wait if there are records.
	turnWait = 20 * time.Millisecond
	// shortestYield is the least that a fetch waits before it yields to acknowledgements (Q38).
	shortestYield = time.Millisecond
)

// FetchRequest is a ShareFetch request.
type FetchRequest struct {
	AcknowledgeRequest
	Partitions []TopicPartition // join the session
	Forgotten  []TopicPartition // leave it

	MaxWait               time.Duration
	MinBytes, MaxBytes    int
	MaxRecords, BatchSize int
	RecordLimit           bool // never acquire more than MaxRecords
	// Buffer returns an empty buffer for n bytes of records, or false if the client must do without
	// them now. It may wait for memory only if first is set. Each call is for one read; keep tells
	// how many of the bytes will be sent.
	Buffer func(n int, first bool) (b []byte, keep func(n int), ok bool)
}

// Delivery is the part of a response for one partition: records, or an error.
type Delivery struct {
	TopicPartition
	Err      error
	Records  []byte // the batches that hold the acquired records
	Acquired []queue.Range
}

// FetchResult is the result of a fetch.
type FetchResult struct {
	Deliveries   []Delivery // each partition at most once
	LockDuration time.Duration
	Waited       time.Duration // for records and for the share coordinator
}

// Fetch serves a request. Unless it returns an error, it sets the results in r.Acks. It answers
// for them before it acquires anything, so that no record is locked while the coordinator is slow.
func (q *Queues) Fetch(ctx context.Context, r *FetchRequest) (FetchResult, error) {
	began := time.Now()
	s, err := q.beginFetch(r)
	if err != nil {
		r.Acks = nil // the refusal may wait for long
		return FetchResult{}, err
	}
	f := fetch{q: q, s: s, r: r, im: q.o.Image(), deadline: began.Add(r.MaxWait), records: r.MaxRecords, bytes: r.MaxBytes}
	f.group = q.o.Settings(f.im, r.Group)
	f.LockDuration = f.group.LockDuration
	q.acknowledge(ctx, f.im, s, &f.group, &r.AcknowledgeRequest)
	f.Waited = time.Since(began)
	if r.Epoch == CloseEpoch {
		return f.FetchResult, nil
	}
	defer q.endFetch(s, f.LockDuration)
	if r.MaxRecords > 0 && r.MaxBytes > 0 && len(s.order) > 0 {
		f.run(ctx)
	}
	return f.FetchResult, nil
}

// fetch is a fetch in progress.
type fetch struct {
	FetchResult
	q        *Queues
	s        *session
	r        *FetchRequest
	im       *metadata.Image
	group    config.ShareGroup
	deadline time.Time
	extended bool      // turnWait has been added to the deadline
	confirm  time.Time // when waiting for a confirmation ends; zero before the first read

	records, bytes int  // what the response may still get
	acquired       bool // it has records
	urgent         bool // it must be sent without waiting for records
}

func (f *fetch) run(ctx context.Context) {
	for _, e := range f.s.order {
		e.waits = true
		f.resolve(e)
	}
	if f.r.MinBytes > 1 && !f.urgent {
		f.gather(ctx)
	}
	for {
		f.takeUncontended(ctx)
		if f.acquired || f.urgent || len(f.Deliveries) == len(f.s.order) && !f.patient() {
			return
		}
		e := f.awaitTurn(ctx)
		if e == nil {
			return
		}
		f.take(ctx, e)
	}
}

// patient reports whether a fetch that has only errors waits all the same. Clients repeat it at
// once, and some errors cost a call to the share coordinator each time.
func (f *fetch) patient() bool {
	for i := range f.Deliveries {
		if err := f.Deliveries[i].Err; errors.Is(err, errNoState) || errors.Is(err, ErrLoad) || errors.Is(err, ErrPartitionLimit) ||
			errors.Is(err, ErrStore) {
			return true
		}
	}
	return false
}

// resolve finds the share partition of an entry, or reports why there is none.
func (f *fetch) resolve(e *entry) {
	r, err := f.q.leader(f.im, &f.r.Caller, e.id)
	fresh := err == nil && (e.p == nil || !e.p.belongsTo(r))
	if fresh {
		e.p, err = f.q.open(partitionKey{f.s.key.group, e.id}, r)
	}
	if err != nil {
		e.p = nil
		f.fail(e, err)
		return
	}
	if check := e.p.use(&f.group, fresh); check != 0 {
		e.check = check
	}
}

// fail reports an error of a partition. One that makes the client look for the leader ends the wait.
func (f *fetch) fail(e *entry, err error) {
	e.waits = false
	f.Deliveries = append(f.Deliveries, Delivery{TopicPartition: e.id, Err: err})
	f.urgent = f.urgent || errors.Is(err, replica.ErrNotLeader)
}

func (f *fetch) full() bool { return f.records <= 0 || f.bytes <= 0 }

// takeUncontended acquires from the partitions for which no other fetch is waiting. It begins
// after the last partition that had records, so that all get their turn (Q33).
func (f *fetch) takeUncontended(ctx context.Context) {
	order, first := f.s.order, f.s.turn
	for i := 0; i < len(order) && !f.full(); i++ {
		at := (first + i) % len(order)
		e := order[at]
		if e.waits && e.p.due(e.check, f.group.ReadCommitted) && e.p.line.joinIfEmpty(&e.place) {
			if f.take(ctx, e); !e.waits {
				f.s.turn = at + 1
			}
		}
	}
}

// awaitTurn waits in the lines of all partitions. It returns an entry that is due and first in its
// line, and leaves the other lines. It returns nil when the fetch is over.
func (f *fetch) awaitTurn(ctx context.Context) (turn *entry) {
	if !f.timeLeft() {
		return nil
	}
	order := f.s.order
	for _, e := range order {
		if e.waits {
			e.p.line.join(&e.place)
		}
	}
	defer func() {
		for _, e := range order {
			if e.waits && e != turn {
				e.p.leave(&e.place, f.group.ReadCommitted)
			}
		}
	}()
	holds, _ := f.locks()
	yieldAt := f.nextYield()
	for {
		for i := range order {
			at := (f.s.turn + i) % len(order)
			if e := order[at]; e.waits && e.place.first.Load() && e.p.due(e.check, f.group.ReadCommitted) {
				f.s.turn = at + 1
				return e
			}
		}
		if holds && !time.Now().Before(yieldAt) {
			var blocks bool
			if holds, blocks = f.locks(); blocks {
				return nil
			}
			yieldAt = f.nextYield()
		}
		if !f.timeLeft() {
			return nil
		}
		until := f.deadline
		if holds && yieldAt.Before(until) {
			until = yieldAt
		}
		if !f.sleep(ctx, f.s.wake, until) {
			return nil
		}
	}
}

// locks reports whether the session has locks, and whether some of them are in a full window.
func (f *fetch) locks() (holds, blocks bool) {
	for _, e := range f.s.order {
		if e.waits && e.holds {
			if e.holds, blocks = e.p.heldBy(f.s.owner); blocks {
				return true, true
			}
			holds = holds || e.holds
		}
	}
	return holds, false
}

// nextYield returns when a fetch next checks whether it keeps its client from making room (Q38).
// The time since the last delivery doubles until then, so a slow application causes few requests.
func (f *fetch) nextYield() time.Time {
	now := time.Now()
	return now.Add(max(now.Sub(f.s.acquired), shortestYield))
}

// timeLeft reports whether the fetch may wait. At its deadline it gets turnWait more if there are
// records: otherwise a short maximum wait would end behind other fetches most of the time.
func (f *fetch) timeLeft() bool {
	now := time.Now()
	if now.Before(f.deadline) || f.extended {
		return now.Before(f.deadline)
	}
	for _, e := range f.s.order {
		if e.waits && e.p.due(e.check, f.group.ReadCommitted) {
			f.extended, f.deadline = true, now.Add(turnWait)
			return true
		}
	}
	return false
}

// sleep waits for a token or a time. It returns false if the request or its session has ended.
func (f *fetch) sleep(ctx context.Context, wake <-chan struct{}, until time.Time) bool {
	began := time.Now()
	t := time.NewTimer(until.Sub(began))
	defer func() {
		t.Stop()
		f.Waited += time.Since(began)
	}()
	select {
	case <-wake:
		return true
	case <-t.C:
		return true
	case <-f.s.closed:
	case <-ctx.Done():
	}
	return false
}

// gather waits until the partitions have MinBytes to offer. It stands in no line meanwhile, so it
// does not hold up fetches that want less.
func (f *fetch) gather(ctx context.Context) {
	var replicas []*replica.Replica
	for _, e := range f.s.order {
		if e.waits {
			replicas = append(replicas, e.p.replica)
		}
	}
	w := replica.NewFetchWaiter()
	w.Watch(replicas)
	defer w.Stop()
	for len(replicas) > 0 && !f.enough() && time.Now().Before(f.deadline) && f.sleep(ctx, w.C, f.deadline) {
	}
}

// enough reports whether the log has MinBytes from the next records on. It also returns true if
// the fetch has to wait for something else than the log, because gather is not woken by that.
func (f *fetch) enough() bool {
	missing := int64(f.r.MinBytes)
	for _, e := range f.s.order {
		if !e.waits {
			continue
		}
		limit := e.p.limit(f.group.ReadCommitted)
		from, _, _ := e.p.next(e.check, limit)
		if from < 0 || e.p.deposed() || e.p.inStore(from) {
			return true
		}
		if from < limit {
			missing -= e.p.replica.Log().SizeUpTo(from, limit, missing)
		}
		if missing <= 0 {
			return true
		}
	}
	return false
}
