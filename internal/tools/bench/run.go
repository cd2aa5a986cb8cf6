package bench

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

// run is one run of the tool.
type run struct {
	o     *Options
	app   *cli.App
	meta  *metaclient.Client
	clock clock
	id    uint64

	brokers kadm.BrokerDetails // at the start

	topic        string
	topicID      uuid.UUID
	ownTopic     bool
	topicExisted bool // the topic of --create-topic existed before the run
	partitions   int
	replicas     int
	startOffsets []int64
	keys         [][]byte
	compacted    bool // the topic keeps only the latest record of each key

	window    window
	stopped   *stopFlag
	producers []*producerClient
	ledgers   []*ledger
	recorders []*recorder // the sources of the interval table and of the result
	acks      []*recorder // modes e2e and queue: recorders of the producers
	errors    errorCounts
	acked     int64
	limits    []limit // settings of the cluster that limit the size of a record
	contact   *metaclient.Contact
	gaveUp    atomic.Bool
	failFast  bool // end the load at the first record that fails
	aborted   atomic.Pointer[cli.Error]

	readers   *groupReaders // mode queue, and mode consume with a group
	rebalance *rebalance    // mode rebalance
}

// execute runs all phases: connect, prepare, load, verify, clean up.
func execute(ctx context.Context, app *cli.App, o *Options) (*Report, error) {
	meta, err := metaclient.Connect(ctx, app)
	if err != nil {
		return nil, err
	}
	defer meta.Close()
	r := &run{o: o, app: app, meta: meta, clock: clock{time.Now()}, id: rand.Uint64(), stopped: newStopFlag(), contact: metaclient.NewContact()}
	rep := &Report{Started: app.Now().UTC(), Load: newLoad(o), Environment: r.readEnvironment(ctx)}
	if err := r.requireGroup(ctx); err != nil {
		return nil, err
	}
	if o.createsTopics() {
		tctx, cancel := app.WithTimeout(ctx)
		defer cancel()
		if err := r.reserveNames(tctx, rand.Uint64); err != nil {
			return nil, err
		}
	}
	if o.Keyed {
		r.keys = makeKeys(o.Keys)
	}
	if o.Mode != modeMetadata || !contains(o.Ops, opCreate) {
		if err := r.prepareTopic(ctx); err != nil {
			return nil, err
		}
		defer r.removeTopic()
		r.readTopicConfigs(ctx, &rep.Environment)
		if err := errors.Join(r.checkSize(), r.checkKeys()); err != nil {
			return nil, err
		}
		rep.Load.Topic, rep.Load.Partitions, rep.Load.Replicas = r.topic, r.partitions, r.replicas
	}
	if o.Mode == modeConsume || o.Mode == modeMixed {
		if err := r.prefill(ctx); err != nil {
			return nil, err
		}
	}
	if o.Protocol != "" {
		closeGroup, err := r.openGroup(ctx)
		defer closeGroup()
		if err != nil {
			return nil, err
		}
	}
	if err := r.load(ctx, rep); err != nil {
		return nil, err
	}
	rep.Interrupted, rep.ended = ctx.Err() != nil, r.ended()
	if rep.Result.Failed > 0 && rep.ended == nil {
		rep.unhealthy = r.unhealthy(ctx)
	}
	if o.Verify && (o.Mode == modeProduce || o.Mode == modeFailover || o.Mode == modeMixed) {
		vctx := ctx
		if rep.Interrupted { // the first Ctrl-C only ends the load
			vctx = context.WithoutCancel(ctx)
		}
		if err := r.unreadable(); err != nil {
			rep.verifyErr = err
		} else if i, err := r.verify(vctx); err != nil {
			rep.verifyErr = err // the measurements are still reported
		} else {
			rep.Integrity = i
		}
	}
	rep.conclude(o)
	return rep, nil
}

// load runs the measured part.
func (r *run) load(ctx context.Context, rep *Report) error {
	machine := r.watchMachine(ctx)
	begin := r.clock.now()
	r.window.start.Store(begin + int64(r.o.Warmup))
	r.window.end.Store(begin + int64(r.o.Warmup+r.o.Duration))
	started, err := r.start(ctx)
	if err != nil {
		return err
	}
	progress := r.app.NewProgress()
	var rows []Row
	s := r.startSampler(func(row Row) {
		rows = append(rows, row)
		r.progress(progress, row)
	})
	interrupted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(interrupted)
		r.window.end.Store(min(r.window.end.Load(), r.clock.now()))
		r.stopped.stop()
		progress.Clear()
		r.app.Hintf("interrupted: waiting for what is outstanding, for %s at most; Ctrl-C again ends at once", giveUp)
	})
	defer func() {
		if !stop() {
			<-interrupted // or its hint could land in the report
		}
	}()
	loaded := make(chan struct{})
	defer close(loaded)
	go r.giveUpAfter(ctx, loaded)
	timer := time.AfterFunc(r.o.Warmup+r.o.Duration, r.stopped.stop)
	defer timer.Stop()
	before := readUsage()
	started.begin()
	err = started.wait()
	after := readUsage()
	ended := r.clock.now()
	s.finish()
	progress.Clear()
	r.window.end.Store(min(r.window.end.Load(), ended)) // --messages may have ended the load early
	rep.Machine = machine()
	started.report(rep)
	rep.measure(r, s, between(before, after))
	return err
}

func (r *run) progress(p *cli.Progress, row Row) {
	total := r.o.Warmup + r.o.Duration
	share := row.EndS / total.Seconds()
	eta := max(0, total-time.Duration(row.EndS*float64(time.Second))).Round(time.Second)
	if row.Phase == phaseDrain || r.clock.now() >= r.window.end.Load() {
		p.Set("%s %s  waiting for what is outstanding", cli.Bar(1, 20), phaseDrain)
		return
	}
	p.Set("%s %s  %s/s  %s MiB/s  p99 %s  failed %d  %s left", cli.Bar(share, 20), row.Phase, cli.Rate(row.PerSecond), cli.Rate(row.MiBPerS),
		msText(row.P99Ms), row.Failed, eta)
}

// activity is a prepared load. begin starts it, wait returns when it has ended, and report adds the results that are specific to it.
type activity struct {
	begin  func()
	wait   func() error
	report func(*Report)
}

// start prepares the load of the mode. The clients and recorders exist when it returns, but nothing has been sent.
func (r *run) start(ctx context.Context) (activity, error) {
	switch r.o.Mode {
	case modeConsume:
		if r.readers != nil {
			return r.backlogActivity(ctx)
		}
		return r.consumeActivity(ctx)
	case modeQueue:
		return r.queueActivity(ctx)
	case modeRebalance:
		return r.rebalanceActivity(ctx)
	case modeMetadata:
		return r.metadataActivity(ctx)
	case modeEndToEnd:
		return r.endToEndActivity()
	case modeTransactions:
		return r.transactionsActivity(ctx)
	case modeFailover:
		return r.failoverActivity(ctx)
	case modeMixed:
		return r.mixedActivity(ctx)
	}
	return r.produceActivity()
}

func (r *run) produceActivity() (activity, error) {
	if err := r.openProducers(); err != nil {
		return activity{}, err
	}
	return activity{
		begin: r.startLoad,
		wait:  func() error { r.waitProducers(); r.closeProducers(); return nil },
		report: func(rep *Report) {
			rep.Integrity.Acknowledged = r.acked
		},
	}, nil
}

func (r *run) startLoad() {
	if r.o.model() == modelClosed {
		r.startClosed()
	} else {
		r.startPumps()
	}
}

func (r *run) endToEndActivity() (activity, error) {
	if err := r.openProducers(); err != nil {
		return activity{}, err
	}
	r.acks, r.recorders = r.recorders, nil
	n := r.o.Concurrency
	if r.o.model() == modelOpen {
		n = r.o.Clients
	}
	e, err := r.startEndToEnd(n)
	if err != nil {
		return activity{}, err
	}
	var integrity Integrity
	return activity{
		begin: r.startLoad,
		wait: func() error {
			r.waitProducers()
			r.closeProducers()
			integrity = e.finish()
			return nil
		},
		report: func(rep *Report) {
			rep.Integrity = integrity
			r.reportAcks(rep)
		},
	}, nil
}

// reportAcks adds the figures of the producers to a report whose main figures are those of consumers.
func (r *run) reportAcks(rep *Report) {
	acks := newShard(r.o.model() == modelOpen)
	for _, rec := range r.acks {
		acks.merge(rec.cur.Load())
	}
	rep.Acknowledge, rep.ScheduleLag = newLatency(acks.response), newLatency(acks.lag)
	rep.failedAcks = acks.failed
}

func (r *run) consumeActivity(ctx context.Context) (activity, error) {
	var load *consumeLoad
	a := activity{begin: func() {}}
	cctx, cancel := context.WithCancel(ctx)
	begin := r.clock.now() // writing the records to read took some time
	r.window.start.Store(begin + int64(r.o.Warmup))
	r.window.end.Store(begin + int64(r.o.Warmup+r.o.Duration))
	load, err := r.startConsume(cctx)
	if err != nil {
		cancel()
		return a, err
	}
	go func() { // unblocks the clients, which wait for records, at the end of the time
		<-r.stopped.ch
		cancel()
	}()
	a.wait = func() error { load.wg.Wait(); r.stopped.stop(); return load.err }
	a.report = func(rep *Report) {
		rep.Rounds = load.rounds
		rep.Integrity = load.result
		rep.Integrity.Verified = load.checked
		if !r.ownTopic || r.compacted {
			rep.Integrity.Lost = 0 // gaps in offsets are normal in a compacted or transactional topic
		}
	}
	return a, nil
}

func (r *run) transactionsActivity(ctx context.Context) (activity, error) {
	t, err := r.openTransactions()
	if err != nil {
		return activity{}, err
	}
	return activity{
		begin:  func() { t.start(ctx) },
		wait:   func() error { t.wg.Wait(); return nil },
		report: func(rep *Report) { rep.Operations = []Operation{{Name: opEnd, Latency: newLatency(t.finish())}} },
	}, nil
}

func (r *run) metadataActivity(ctx context.Context) (activity, error) {
	ops, err := r.openOperations(ctx)
	if err != nil {
		return activity{}, err
	}
	var byOp map[string]*hdrhistogram.Histogram
	return activity{
		begin: func() { ops.start(ctx) },
		wait:  func() error { ops.wg.Wait(); return nil },
		report: func(rep *Report) {
			byOp = ops.finish()
			for _, op := range r.o.Ops {
				rep.Operations = append(rep.Operations, Operation{Name: op, Latency: newLatency(byOp[op])})
			}
		},
	}, nil
}

func contains(list []string, s string) bool {
	for _, v := range list {
		if v == s {
			return true
		}
	}
	return false
}
