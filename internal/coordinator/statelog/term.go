package statelog

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// Term is a period in which this node leads a partition at one leader epoch with one loaded machine.
type Term[M Machine] struct {
	s      *shard[M]
	epoch  int32
	ctx    context.Context
	cancel context.CancelFunc
	ready  chan struct{} // closed when the machine is loaded

	// The shard's lock protects the rest.
	m          M
	j          *Journal // nil until the machine is loaded
	cleaning   bool
	mended     bool      // the log may lack records, so it is cleaned whatever its size (L12)
	cleanAfter time.Time // earliest time of the next attempt after a failure
}

// Partition returns the partition of the coordinator's topic.
func (t *Term[M]) Partition() int32 { return t.s.partition }

// Epoch returns its leader epoch.
func (t *Term[M]) Epoch() int32 { return t.epoch }

// Context is canceled when the term ends.
func (t *Term[M]) Context() context.Context { return t.ctx }

// With runs fn on the machine, under its lock. If the term is over, it returns false instead.
func (t *Term[M]) With(fn func(M)) bool {
	t.s.mu.Lock()
	defer t.s.unlock()
	if t.over() {
		return false
	}
	t.j.Now = time.Now()
	fn(t.m)
	return true
}

// yield implements Journal.Yield.
func (t *Term[M]) yield() bool {
	t.s.unlock()
	runtime.Gosched()
	t.s.mu.Lock()
	return t.s.live() == t
}

// A coordinator that is partitioned from the other nodes, but not from its clients, does not know what its successor has stored. State from its
// memory would make clients go back, and its refusals would make them give up what they own.

// Confirm returns nil if no other node can lead the partition yet, so that what was read from the machine before is current (L8).
func (t *Term[M]) Confirm(ctx context.Context) error {
	return t.s.h.o.Log.Confirm(ctx, t.s.partition, t.epoch)
}

// ConfirmRefusal returns err, an answer of the machine, or ErrNotCoordinator if err is a refusal that may be stale (L8). t may be nil.
func (t *Term[M]) ConfirmRefusal(ctx context.Context, err error) error {
	if err == nil || t == nil || ctx.Err() != nil || Retriable(err) || errors.Is(err, t.s.h.o.Stopped) {
		return err
	}
	if unsure := t.Confirm(ctx); unsure != nil {
		return unsure
	}
	return err
}

func (t *Term[M]) over() bool { return t.s.term.Load() != t }

func (t *Term[M]) loaded() bool {
	select {
	case <-t.ready:
		return true
	default:
		return false
	}
}

// end ends a term that its shard no longer has. It does not block: the lock may be held by an append that waits for room.
func (t *Term[M]) end() {
	t.cancel()
	t.s.h.Go(func() { t.drop(ErrNotCoordinator) })
}

// drop answers all requests that wait on an ended term.
func (t *Term[M]) drop(err error) {
	t.s.mu.Lock()
	defer t.s.unlock()
	if t.j != nil {
		t.j.Drop(t.m, err)
	}
}

// termSink passes a machine's records to the log. Its caller holds the lock.
type termSink[M Machine] struct{ t *Term[M] }

// Append implements Sink.
func (k termSink[M]) Append(txn *Transaction, records []Record, done func(error)) error {
	t, s := k.t, k.t.s
	if t.over() {
		return ErrNotCoordinator
	}
	s.builder.Reset()
	if txn != nil {
		s.builder.SetProducer(txn.ProducerID, txn.Epoch, recordbatch.NoSequence)
		s.builder.SetTransactional()
	}
	nowMs := t.j.NowMs()
	for _, r := range records {
		s.builder.Append(nowMs, r.Key, r.Value)
	}
	batch, err := s.builder.Build(recordbatch.None)
	if err != nil {
		return fmt.Errorf("build batch of %d records: %w", len(records), err)
	}
	if txn != nil {
		_, err = s.h.o.Log.AppendTransactional(s.partition, t.epoch, batch, txn.Started, s.queued(done))
	} else {
		err = s.h.o.Log.Append(s.partition, t.epoch, batch, s.queued(done))
	}
	if err != nil {
		return fmt.Errorf("append %d records to partition %d: %w", len(records), s.partition, err)
	}
	return nil
}

// AppendMarker implements Sink.
func (k termSink[M]) AppendMarker(started int64, batch []byte, done func(error)) (repeated bool, err error) {
	t, s := k.t, k.t.s
	if t.over() {
		return false, ErrNotCoordinator
	}
	return s.h.o.Log.AppendTransactional(s.partition, t.epoch, batch, started, s.queued(done))
}
