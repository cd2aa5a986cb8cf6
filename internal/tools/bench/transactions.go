package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// opEnd is the name of the second half of a transaction in the report: from the request to commit until it is acknowledged.
const opEnd = "commit"

// transactions is the load of mode transactions: --clients transactional producers, each of which writes one transaction after the other.
type transactions struct {
	run     *run
	workers []*txnWorker
	wg      sync.WaitGroup
}

// txnWorker is used by its own goroutine only until the load has ended.
type txnWorker struct {
	run      *run
	kafka    *kgo.Client
	recorder *recorder
	commits  *hdrhistogram.Histogram
	errors   errorCounts
	payloads [][]byte // by record of a transaction
	left     int64
}

func (r *run) openTransactions() (*transactions, error) {
	opts, err := r.o.producerOptions()
	if err != nil {
		return nil, err
	}
	t := &transactions{run: r}
	quota := share(r.o.Messages, r.o.Clients)
	for i := range r.o.Clients {
		own := []kgo.Opt{kgo.DefaultProduceTopic(r.topic), kgo.WithHooks(r.contact), kgo.TransactionalID(fmt.Sprintf("chronik-bench-%08x-%d", uint32(r.id), i))}
		kc, err := r.meta.With(append(own, opts...)...)
		if err != nil {
			return nil, err
		}
		w := &txnWorker{run: r, kafka: kc, recorder: newRecorder(&r.window, false), commits: newHistogram(), left: quota(i)}
		for j := range r.o.TransactionRecords {
			b := make([]byte, int(r.o.size))
			fillPayload(b, r.o.Payload, r.id+uint64(i*r.o.TransactionRecords+j))
			w.payloads = append(w.payloads, b)
		}
		t.workers = append(t.workers, w)
		r.recorders = append(r.recorders, w.recorder)
	}
	return t, nil
}

func (t *transactions) start(ctx context.Context) {
	for _, w := range t.workers {
		t.wg.Go(func() { w.rounds(ctx) })
	}
}

func (w *txnWorker) rounds(ctx context.Context) {
	for ; w.left != 0; w.left = max(w.left-1, -1) {
		begin := w.run.clock.now()
		if ctx.Err() != nil || begin >= w.run.window.end.Load() {
			return
		}
		decided, err := w.transaction(ctx)
		end := w.run.clock.now()
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			w.errors.add(metaclient.Cause(err))
			w.recorder.fail()
			time.Sleep(retryPause)
			continue
		}
		w.recorder.ok(begin, begin, end, int64(w.run.o.TransactionRecords)*int64(w.run.o.size))
		if begin >= w.run.window.start.Load() {
			_ = w.commits.RecordValue(min(max(end-decided, histogramMin), histogramMax))
		}
	}
}

// transaction writes and commits one transaction. decided is when it asked for the commit.
func (w *txnWorker) transaction(ctx context.Context) (decided int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, opTimeout)
	defer cancel()
	if err := w.kafka.BeginTransaction(); err != nil {
		return 0, err
	}
	records := make([]*kgo.Record, len(w.payloads))
	for i, b := range w.payloads {
		records[i] = &kgo.Record{Value: b}
		if w.run.keys != nil {
			records[i].Key = w.run.keys[(w.run.clock.now()+int64(i))%int64(len(w.run.keys))]
		}
	}
	err = w.kafka.ProduceSync(ctx, records...).FirstErr()
	decided = w.run.clock.now()
	return decided, errors.Join(err, w.kafka.EndTransaction(ctx, kgo.TransactionEndTry(err == nil)))
}

// finish closes the clients and returns how long the commits took.
func (t *transactions) finish() *hdrhistogram.Histogram {
	sum := newHistogram()
	for _, w := range t.workers {
		sum.Merge(w.commits)
		t.run.errors.merge(w.errors)
	}
	metaclient.CloseWithin(func() {
		for _, w := range t.workers {
			w.kafka.Close()
		}
	})
	return sum
}
