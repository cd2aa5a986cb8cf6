package statelogtest

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// Log is a statelog.Log in memory. Appends become durable after a delay, in order. None is ever lost.
type Log struct {
	mu     sync.Mutex
	parts  map[int32]*partition
	faults Faults
}

// Faults is how a Log behaves.
type Faults struct {
	Delay    time.Duration // until an append is durable; with 0, done is called from inside Append
	Refuse   error         // returned by Append
	Fail     error         // the outcome of appends, which reach the log nevertheless
	FailRead error         // returned by Read
	Slow     time.Duration // how long AwaitHighWatermark takes
	// Short holds partitions whose high watermark reaches their end when the channel is closed.
	Short  map[int32]chan struct{}
	CutOff bool // Confirm fails: another node may be the leader
}

type partition struct {
	epoch      int32
	start, end int64
	batches    []batch
	last, open map[int64]int64 // by producer: the start time of the last ended transaction, and the first offset of the open one

	ordering sync.Mutex // keeps completions in append order
	queue    []func()
}

type batch struct {
	last  int64
	bytes []byte
}

var _ statelog.Log = (*Log)(nil)

// NewLog returns a log without partitions, whose appends take delay.
func NewLog(delay time.Duration) *Log {
	return &Log{parts: map[int32]*partition{}, faults: Faults{Delay: delay}}
}

// Set changes how the log behaves.
func (l *Log) Set(change func(*Faults)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(&l.faults)
}

// Lead creates a partition if necessary, and refuses all other leader epochs.
func (l *Log) Lead(n, epoch int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.parts[n] == nil {
		l.parts[n] = &partition{last: map[int64]int64{}, open: map[int64]int64{}}
	}
	l.parts[n].epoch = epoch
}

// Clear deletes all partitions.
func (l *Log) Clear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.parts)
}

// Discard leaves a gap in place of the batch that ends with an offset.
func (l *Log) Discard(n, epoch int32, last int64) error {
	return l.with(n, epoch, func(p *partition) error {
		p.batches = slices.DeleteFunc(p.batches, func(b batch) bool { return b.last == last })
		return nil
	})
}

// Range returns the log start offset and the log end offset of a partition.
func (l *Log) Range(n int32) (start, end int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.parts[n].start, l.parts[n].end
}

// with runs fn under the lock if the partition has that leader epoch.
func (l *Log) with(n, epoch int32, fn func(*partition) error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.parts[n]
	if p == nil || p.epoch != epoch {
		return statelog.ErrNotCoordinator
	}
	return fn(p)
}

// Append implements statelog.Log.
func (l *Log) Append(n, epoch int32, b []byte, done func(error)) error {
	_, err := l.AppendTransactional(n, epoch, b, 0, done)
	return err
}

// AppendTransactional implements statelog.Log.
func (l *Log) AppendTransactional(n, epoch int32, b []byte, started int64, done func(error)) (repeated bool, err error) {
	var now func()
	err = l.with(n, epoch, func(p *partition) (err error) {
		if l.faults.Refuse != nil {
			return l.faults.Refuse
		}
		if repeated, err = p.append(b, started); err != nil {
			return err
		}
		fail := l.faults.Fail
		p.queue = append(p.queue, func() { done(fail) })
		if l.faults.Delay == 0 {
			now = l.next(p)
		} else {
			time.AfterFunc(l.faults.Delay, func() { l.complete(p) })
		}
		return nil
	})
	if now != nil {
		now()
	}
	return repeated, err
}

func (p *partition) append(data []byte, started int64) (repeated bool, err error) {
	for b, err := range recordbatch.Batches(data) {
		if err != nil {
			return false, err
		}
		last, ended := p.last[b.ProducerID]
		_, open := p.open[b.ProducerID]
		switch {
		case b.Transactional() && ended && started <= last:
			return true, nil
		case b.Control():
			p.last[b.ProducerID] = started
			delete(p.open, b.ProducerID)
		case b.Transactional() && !open:
			p.open[b.ProducerID] = p.end
		}
		stored := batch{last: p.end + b.LastOffset() - b.BaseOffset, bytes: bytes.Clone(b.Bytes)}
		recordbatch.PatchBaseOffset(stored.bytes, p.end)
		p.batches, p.end = append(p.batches, stored), stored.last+1
	}
	return false, nil
}

// next removes the oldest completion. The caller holds the lock.
func (l *Log) next(p *partition) func() {
	done := p.queue[0]
	p.queue = p.queue[1:]
	return done
}

func (l *Log) complete(p *partition) {
	p.ordering.Lock()
	defer p.ordering.Unlock()
	l.mu.Lock()
	done := l.next(p)
	l.mu.Unlock()
	done()
}

// StableOffset implements statelog.Log.
func (l *Log) StableOffset(n, epoch int32) (stable int64, err error) {
	err = l.with(n, epoch, func(p *partition) error {
		stable = p.end
		for _, first := range p.open {
			stable = min(stable, first)
		}
		return nil
	})
	return stable, err
}

// Bounds implements statelog.Log.
func (l *Log) Bounds(n, epoch int32) (start, end int64, err error) {
	err = l.with(n, epoch, func(p *partition) error {
		start, end = p.start, p.end
		return nil
	})
	return start, end, err
}

// AwaitHighWatermark implements statelog.Log.
func (l *Log) AwaitHighWatermark(ctx context.Context, n, _ int32, _ int64) error {
	l.mu.Lock()
	slow, short := l.faults.Slow, l.faults.Short[n]
	l.mu.Unlock()
	if err := pause.For(ctx, slow); err != nil || short == nil {
		return err
	}
	select {
	case <-short:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Read implements statelog.Log.
func (l *Log) Read(n, epoch int32, dst []byte, from int64, maxBytes int) ([]byte, error) {
	err := l.with(n, epoch, func(p *partition) error {
		if l.faults.FailRead != nil {
			return l.faults.FailRead
		}
		limit := len(dst) + max(maxBytes, 1)
		for _, b := range p.batches {
			if b.last >= from && len(dst) < limit {
				dst = append(dst, b.bytes...)
			}
		}
		return nil
	})
	return dst, err
}

// AdvanceStart implements statelog.Log.
func (l *Log) AdvanceStart(n, epoch int32, offset int64) error {
	return l.with(n, epoch, func(p *partition) error {
		p.start = max(p.start, offset)
		for len(p.batches) > 0 && p.batches[0].last < offset {
			p.batches = p.batches[1:]
		}
		return nil
	})
}

// Confirm implements statelog.Log.
func (l *Log) Confirm(_ context.Context, n, epoch int32) error {
	return l.with(n, epoch, func(*partition) error {
		if l.faults.CutOff {
			return statelog.ErrNotCoordinator
		}
		return nil
	})
}
