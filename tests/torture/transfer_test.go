package torture

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/chronik-io/chronik/internal/pause"
)

// This file adds transactions to the load. The instances of an application consume one topic as a group and write each record twice to another
// one, in transactions that include their offsets. tally_test.go checks the result.

const (
	transferInput      = "transfer-input"
	transferOutput     = "transfer-output"
	transferGroup      = "transfers"
	transferPartitions = 4
	transferInstances  = 3
	transferEvery      = 15 * time.Millisecond
	transferPolled     = 40 // records in a transaction, at most
	transferTimeout    = 10 * time.Second
	transferSession    = 3 * time.Second // after which a killed instance leaves the group
	shortestLife       = 2 * time.Second // of an instance
	longestLife        = 30 * time.Second
	replacedFor        = 3 * time.Second // how long an instance may run after its successor has started
)

// The headers of each copy.
const (
	headerTransaction = "transaction" // its name
	headerSize        = "size"        // copies in the transaction
	headerCopy        = "copy"        // 0 or 1
)

func (l *load) transfer() {
	l.create(transferInput, transferPartitions)
	l.create(transferOutput, transferPartitions)
	l.writeInput()
	l.done.Go(func() { l.watch(l.ctx, l.transfers.watchers[0]) })
	l.done.Go(func() { l.watch(l.ctx, l.transfers.watchers[1], kgo.Rack(rackOf(1))) })
	for i := range transferInstances {
		l.done.Go(func() { l.succeed(i) })
	}
}

// writeInput numbers the records of the input topic.
func (l *load) writeInput() {
	c := l.producer()
	l.done.Go(func() {
		for ; l.ctx.Err() == nil; pause.For(l.ctx, transferEvery) {
			if l.unanswered.Load() > 4*mostUnanswered {
				continue
			}
			l.whileSending(func() {
				n := l.transfers.next()
				l.produce(c, nil, &kgo.Record{Topic: transferInput, Partition: int32(n % transferPartitions), Value: []byte(strconv.Itoa(n))}, func() {})
			})
		}
	})
}

// succeed runs one instance after the other with the same transactional id. An instance ends its transaction first, or is killed, or works on while
// its successor starts, which fences it.
func (l *load) succeed(i int) {
	r := rand.New(rand.NewPCG(l.seed, 5000+uint64(i)))
	for life := 0; l.ctx.Err() == nil; life++ {
		x := l.newInstance(fmt.Sprintf("transfer-%d", i), life, i%2 == 0)
		work := rand.New(rand.NewPCG(l.seed, r.Uint64()))
		ended := make(chan struct{})
		l.done.Go(func() {
			defer close(ended)
			if err := x.work(l, work); err != nil && x.ctx.Err() == nil {
				l.transfers.fail(err)
			}
			x.close() // leaves the group, unless the instance was killed
			x.kill()
		})
		if !l.alive(ended, shortestLife+time.Duration(r.Int64N(int64(longestLife-shortestLife)))) {
			continue
		}
		switch r.IntN(3) {
		case 0:
			x.kill()
		case 1:
			x.stopping.Store(true)
			select {
			case <-ended:
			case <-l.ctx.Done():
			}
		case 2:
			time.AfterFunc(time.Duration(r.Int64N(int64(replacedFor))), x.kill)
		}
	}
}

// alive waits for the end of an instance's life, and for the end of a rest. It returns false if the instance has ended by itself.
func (l *load) alive(ended <-chan struct{}, life time.Duration) bool {
	for began := time.Now(); l.ctx.Err() == nil && (time.Since(began) < life || !l.sending.Load()); {
		select {
		case <-ended:
			return false
		case <-time.After(50 * time.Millisecond):
		}
	}
	return true
}

// instance is one process of the application.
type instance struct {
	name     string // unique
	session  *kgo.GroupTransactSession
	ctx      context.Context
	stopping atomic.Bool // after the present transaction
	close    func()      // closes the session, once

	cancel context.CancelFunc
	mu     sync.Mutex // guards conns
	conns  []net.Conn
}

// newInstance starts an instance. With old, it uses the first transaction protocol, in which a producer keeps its epoch. Of the
// others, every second one uses the consumer protocol (KIP-848), so the group migrates back and forth.
func (l *load) newInstance(id string, life int, old bool) *instance {
	x := &instance{name: fmt.Sprintf("%s.%d", id, life)}
	x.ctx, x.cancel = context.WithCancel(l.ctx)
	o := []kgo.Opt{kgo.WithContext(x.ctx), kgo.TransactionalID(id), kgo.TransactionTimeout(transferTimeout), kgo.ConsumerGroup(transferGroup), kgo.ConsumeTopics(transferInput),
		kgo.SessionTimeout(transferSession), kgo.HeartbeatInterval(300 * time.Millisecond), kgo.RebalanceTimeout(transferSession),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100 * time.Millisecond),
		kgo.DefaultProduceTopic(transferOutput), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.Dialer(x.dial)}
	if old {
		o = append(o, kgo.MaxVersions(kversion.V3_7_0()))
	} else if life%2 == 1 {
		o = append(o, kgo.ServerSideBalancer())
	}
	var err error
	if x.session, err = kgo.NewGroupTransactSession(l.options(o...)...); err != nil {
		panic(err) // wrong options
	}
	x.close = sync.OnceFunc(x.session.Close)
	context.AfterFunc(x.ctx, x.close) // else records that are not acknowledged would wait forever
	return x
}

func (x *instance) dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.ctx.Err() != nil {
		_ = c.Close()
		return nil, x.ctx.Err()
	}
	x.conns = append(x.conns, c)
	return c, nil
}

// kill looks to the cluster like kill -9: all connections close, in the middle of whatever is going on.
func (x *instance) kill() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.cancel()
	for _, c := range x.conns {
		_ = c.Close()
	}
	x.conns = nil
}

// work copies records until the instance is stopped or killed, or until a transaction cannot be ended. Its successor then continues with what is
// committed.
func (x *instance) work(l *load, r *rand.Rand) error {
	for n := 0; x.ctx.Err() == nil && !x.stopping.Load(); n++ {
		ctx, cancel := context.WithTimeout(x.ctx, 200*time.Millisecond)
		records := x.session.PollRecords(ctx, 1+r.IntN(transferPolled)).Records()
		cancel()
		if len(records) == 0 {
			continue
		}
		if err := x.session.Begin(); err != nil {
			return fmt.Errorf("begin: %w", err)
		}
		name := fmt.Sprintf("%s.%d", x.name, n)
		l.transfers.begin(name)
		err := x.copy(name, records)
		if r.IntN(4) == 0 {
			pause.For(x.ctx, time.Duration(r.IntN(400))*time.Millisecond)
		}
		commit := err == nil && r.IntN(5) > 0
		if commit {
			l.transfers.end(name, unknown)
		}
		committed, err := x.session.End(x.ctx, kgo.TransactionEndTry(commit))
		switch {
		case err != nil:
			return fmt.Errorf("end: %w", err)
		case committed:
			l.transfers.end(name, committedOutcome)
		default:
			l.transfers.end(name, abortedOutcome)
		}
	}
	return nil
}

// copy writes two copies of each record, to different partitions, and waits until they are acknowledged.
func (x *instance) copy(name string, records []*kgo.Record) error {
	failed := kgo.AbortingFirstErrPromise(x.session.Client())
	for _, r := range records {
		for i := range 2 {
			x.session.Produce(x.ctx, &kgo.Record{Value: r.Value, Partition: (r.Partition + int32(i)) % transferPartitions, Headers: []kgo.RecordHeader{
				{Key: headerTransaction, Value: []byte(name)}, {Key: headerSize, Value: []byte(strconv.Itoa(2 * len(records)))},
				{Key: headerCopy, Value: []byte(strconv.Itoa(i))}}}, failed.Promise())
		}
	}
	return failed.Err()
}
