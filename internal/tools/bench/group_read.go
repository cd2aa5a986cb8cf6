package bench

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// drainEvery is how often a run checks whether its group has received all records.
const drainEvery = 10 * time.Millisecond

// groupReaders are the members of the run's group in the modes consume and queue. Each is a client of the library with one goroutine.
type groupReaders struct {
	run       *run
	clients   []*kgo.Client
	wg        sync.WaitGroup
	cancel    context.CancelFunc
	reading   atomic.Bool // the group has become stable
	disturbed atomic.Bool // since then, something has happened after which records may be delivered again

	mu       sync.Mutex // guards the following; locked once per poll
	recorder *recorder
	backlog  *backlog // mode consume
	checker  *checker // mode queue
	last     int64    // when the latest record arrived
	got      []bool   // by member: it has received a record
	errors   errorCounts
	result   Group
}

// join starts the members and waits until the group is stable. They do not fetch yet.
func (g *groupReaders) join(ctx context.Context) error {
	r := g.run
	if r.compacted {
		return cli.Usagef("topic %s is compacted, so what a group receives cannot be verified", r.topic).WithNext("leave out --topic, or its cleanup.policy")
	}
	starts := r.startOffsets
	if r.o.Mode == modeConsume {
		var err error
		if g.backlog, err = r.readBacklog(ctx); err != nil {
			return err
		}
		starts = g.backlog.starts
	}
	ctx, cancel := context.WithTimeout(ctx, max(r.app.Timeout, joinTimeout))
	defer cancel()
	progress := r.app.NewProgress()
	defer progress.Clear()
	progress.Set("waiting for %s to join", cli.Plural(r.o.Consumers, "member"))
	if err := r.seekGroup(ctx, starts); err != nil {
		return err
	}
	begin := r.clock.now()
	if err := g.startMembers(); err != nil {
		return err
	}
	err := r.awaitStable(ctx)
	g.result = Group{Name: r.groupName(), JoinMs: ms(r.clock.now() - begin)}
	return err
}

func (g *groupReaders) startMembers() error {
	r := g.run
	g.recorder, g.got = newRecorder(&r.window, false), make([]bool, r.o.Consumers)
	var polling context.Context
	polling, g.cancel = context.WithCancel(context.Background())
	for i := range r.o.Consumers {
		kc, err := r.meta.With(g.options()...)
		if err != nil {
			return err
		}
		kc.PauseFetchTopics(r.topic)
		kc.AddConsumeTopics(r.topic)
		g.clients = append(g.clients, kc)
		g.wg.Go(func() { g.poll(polling, i, kc) })
	}
	return nil
}

func (g *groupReaders) options() []kgo.Opt {
	r := g.run
	opts := []kgo.Opt{kgo.WithHooks(r.contact), kgo.FetchMaxWait(500 * time.Millisecond)} // as in Kafka's clients
	if r.o.Protocol == metaclient.ShareGroup {
		return append(opts, kgo.ShareGroup(r.groupName()), kgo.WithHooks(acceptOnArrival{}),
			kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { g.fail("acknowledge", results.Error()) }))
	}
	moved := func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
		if len(partitions[r.topic]) > 0 && g.reading.Load() {
			g.disturbed.Store(true)
		}
	}
	opts = append(opts, kgo.ConsumerGroup(r.groupName()), kgo.OnPartitionsRevoked(moved), kgo.OnPartitionsLost(moved))
	if r.o.Protocol == metaclient.ConsumerGroup {
		return append(opts, kgo.ServerSideBalancer())
	}
	return append(opts, kgo.Balancers(kgo.RangeBalancer())) // one round, so the first stable generation is the last
}

// acceptOnArrival accepts the records of a share group before the client sends its next fetch, which then carries the acknowledgements, as
// in Kafka's client. Otherwise they would wait behind a fetch that in turn waits for the locks of these records.
type acceptOnArrival struct{}

// OnFetchRecordBuffered implements kgo.HookFetchRecordBuffered.
func (acceptOnArrival) OnFetchRecordBuffered(rec *kgo.Record) { rec.Ack(kgo.AckAccept) }

// fail counts an error, if there is one. It ends the run if the error is permanent and prevents the members from joining or reading.
func (g *groupReaders) fail(what string, err error) {
	r := g.run
	if err == nil || errors.Is(err, kgo.ErrClientClosed) {
		return
	}
	if code := metaclient.Code(err); code == cli.ExitDenied || !g.reading.Load() && !unreachable(err) {
		r.abort(&cli.Error{Code: code, What: what + " in group " + r.groupName(), Err: errors.New(metaclient.Cause(err))})
	}
	if !g.reading.Load() {
		return
	}
	g.disturbed.Store(true)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.errors.add(what + ": " + r.failed(err))
	g.recorder.fail()
}

func (g *groupReaders) poll(ctx context.Context, member int, kc *kgo.Client) {
	for {
		fetches := kc.PollFetches(ctx)
		if now := g.run.clock.now(); fetches.NumRecords() > 0 {
			g.take(member, fetches, now)
		}
		if ctx.Err() != nil {
			return
		}
		fetches.EachError(func(_ string, _ int32, err error) { g.fail("consume", err) })
	}
}

// take checks and counts what a member has received. A record counts only the first time.
func (g *groupReaders) take(member int, fetches kgo.Fetches, now int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.got[member] = true
	fetches.EachRecord(func(rec *kgo.Record) {
		if g.backlog != nil {
			if g.backlog.take(rec) {
				g.last = max(g.last, now)
				g.recorder.arrived(now, int64(len(rec.Value)))
			}
			return
		}
		repeated := g.checker.result.Duplicated
		if h, ours := g.checker.take(rec); ours && g.checker.result.Duplicated == repeated {
			g.last = max(g.last, now)
			g.recorder.ok(h.intendedNs, h.intendedNs, now, int64(len(rec.Value)))
		}
	})
}

// resume lets the members fetch.
func (g *groupReaders) resume() {
	g.reading.Store(true)
	for _, kc := range g.clients {
		kc.ResumeFetchTopics(g.run.topic)
	}
}

// drain waits until done returns true, or no new record has arrived for --delivery-timeout and a quarter, which by default is longer than
// a lock. It returns false if the run was ended before that. done is called with mu held.
func (g *groupReaders) drain(ctx context.Context, done func() bool) bool {
	r := g.run
	for begin := r.clock.now(); ; {
		g.mu.Lock()
		finished, waited := done(), time.Duration(r.clock.now()-max(begin, g.last))
		g.mu.Unlock()
		switch {
		case finished:
			return true
		case r.aborted.Load() != nil || pause.For(ctx, drainEvery) != nil:
			return false
		case waited > r.o.Delivery+r.o.Delivery/4:
			return r.ended() == nil
		}
	}
}

// confirm ends the reading and waits until the cluster has confirmed all acknowledgements or commits.
func (g *groupReaders) confirm() {
	r := g.run
	g.cancel()
	g.wg.Wait()
	if r.ended() == nil {
		ctx, cancel := r.app.WithTimeout(context.Background())
		defer cancel()
		var wg sync.WaitGroup
		for _, kc := range g.clients {
			kc.PauseFetchTopics(r.topic)
			if r.o.Protocol == metaclient.ShareGroup {
				wg.Go(func() { g.fail("acknowledge", kc.FlushAcks(ctx)) })
			} else {
				wg.Go(func() { g.fail("commit", kc.CommitUncommittedOffsets(ctx)) })
			}
		}
		wg.Wait()
	}
	g.reading.Store(false)
}

// report adds the results of the group. complete says whether the members were given the time to receive all records.
func (g *groupReaders) report(rep *Report, i Integrity, complete bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	result := g.result
	if g.disturbed.Load() {
		result.Redelivered, i.Duplicated = i.Duplicated, 0
	}
	if g.disturbed.Load() || g.run.o.Protocol == metaclient.ShareGroup { // a queue has no order
		i.Reordered = 0
	}
	if !complete {
		i.Lost = 0
		i.Verified = i.bad()
	}
	for _, got := range g.got {
		result.Idle += count(!got)
	}
	g.run.errors.merge(g.errors)
	rep.Group, rep.Integrity = &result, i
}

// close makes the members leave.
func (g *groupReaders) close() {
	if g.cancel == nil {
		return
	}
	g.cancel()
	g.wg.Wait()
	var wg sync.WaitGroup
	for _, kc := range g.clients {
		wg.Go(func() { metaclient.CloseWithin(kc.Close) })
	}
	wg.Wait()
}

// queueActivity measures records from their intended start until a member of the group has them.
func (r *run) queueActivity(ctx context.Context) (activity, error) {
	if err := r.openProducers(); err != nil {
		return activity{}, err
	}
	g, producers := r.readers, r.o.Concurrency
	if r.o.model() == modelOpen {
		producers = r.o.Clients
	}
	r.acks, r.recorders = r.recorders, []*recorder{g.recorder}
	g.mu.Lock()
	g.checker = r.newChecker(producers)
	g.mu.Unlock()
	var complete bool
	return activity{
		begin: func() { g.resume(); r.startLoad() },
		wait: func() error {
			r.waitProducers()
			r.closeProducers()
			complete = g.drain(ctx, func() bool {
				return g.checker.result.Read >= r.acked && g.checker.finish(r.ledgers, nil).Lost == 0
			})
			g.confirm()
			return nil
		},
		report: func(rep *Report) {
			g.report(rep, g.checker.finish(r.ledgers, nil), complete)
			r.reportAcks(rep)
		},
	}, nil
}
