package statelog

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

const (
	maxLoads     = 4 // partitions that are read concurrently
	loadRetryMin = 200 * time.Millisecond
	loadRetryMax = 30 * time.Second
)

// start loads the machine of a term after a delay. On failure a new term retries, with a longer one.
func (t *Term[M]) start(delay time.Duration) {
	if pause.For(t.ctx, delay) != nil {
		return
	}
	o := &t.s.h.o
	err := t.load()
	if err == nil && o.Started != nil {
		o.Started(t)
	}
	if err == nil || t.ctx.Err() != nil {
		return
	}
	level := slog.LevelError
	if errors.Is(err, ErrNotCoordinator) { // the next metadata image names the leader
		level = slog.LevelInfo
	}
	o.Logger.Log(t.ctx, level, o.Messages.CannotLoad, "partition", t.s.partition, "leader_epoch", t.epoch, "error", err)
	t.s.begin(t, t.epoch, min(max(2*delay, loadRetryMin), loadRetryMax))
}

// load waits until the partition's log is settled, then reads it when a slot is free (L2, L3).
func (t *Term[M]) load() error {
	h, began := t.s.h, time.Now()
	start, end, err := t.settle()
	if err != nil {
		return fmt.Errorf("load partition %d: %w", t.s.partition, err)
	}
	select {
	case h.loadSlots <- struct{}{}:
		defer func() { <-h.loadSlots }()
	case <-t.ctx.Done():
		return t.ctx.Err()
	}
	j := NewJournal(termSink[M]{t}, h.o.MaxBatchBytes, time.Now())
	j.clock = h.o.Clock
	m := h.o.New(t.s.partition, j)
	next := start
	err = Replay(t.ctx, h.o.Log, t.s.partition, t.epoch, start, end, func(b *recordbatch.Batch, from int64) error {
		j.Gaps, next = j.Gaps || b.BaseOffset > next, b.LastOffset()+1
		return j.load(m, b, from)
	})
	if err != nil {
		j.Drop(m, ErrNotAvailable)
		return fmt.Errorf("load partition %d: %w", t.s.partition, err)
	}
	j.Gaps = j.Gaps || next < end
	ids := t.install(m, j)
	h.o.Logger.Info(h.o.Messages.Loaded, "partition", t.s.partition, "leader_epoch", t.epoch, "offsets", end-start, h.o.Messages.IDs, ids,
		"ms", time.Since(began).Milliseconds())
	close(t.ready)
	return nil
}

// settle waits until the high watermark reaches the log end offset at the start of the term, and returns the range to load. Unavailable
// followers can delay this for a long time. It fails when the term ends.
func (t *Term[M]) settle() (start, end int64, err error) {
	log, partition := t.s.h.o.Log, t.s.partition
	if _, end, err = log.Bounds(partition, t.epoch); err != nil {
		return 0, 0, err
	}
	if err := log.AwaitHighWatermark(t.ctx, partition, t.epoch, end); err != nil {
		return 0, 0, fmt.Errorf("wait for offset %d: %w", end, err)
	}
	start, _, err = log.Bounds(partition, t.epoch) // the log start may have moved meanwhile
	return start, end, err
}

// install gives the term its machine, and returns the number of ids.
func (t *Term[M]) install(m M, j *Journal) (ids int) {
	t.s.mu.Lock()
	defer t.s.unlock()
	t.m, t.j, j.Now, ids = m, j, time.Now(), m.Len()
	t.mended = j.Gaps
	if t.over() {
		j.Drop(m, ErrNotCoordinator)
	} else {
		m.Loaded()
		j.yield = t.yield
	}
	return ids
}

// load passes the records of a stored batch, from an offset on, to the journal's machine.
func (j *Journal) load(m Machine, b *recordbatch.Batch, from int64) error {
	tm, transactional := m.(Transactional)
	if b.Control() {
		if !transactional {
			return nil
		}
		marker, err := recordbatch.ParseMarker(b.Bytes)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrCorruptRecord, err)
		}
		tm.LoadMarker(b.ProducerID, marker.Commit)
		return nil
	}
	return EachRecord(b, from, func(key, value []byte) error {
		j.grown.Add(1, int64(Record{key, value}.Size()))
		if transactional && b.Transactional() {
			return tm.LoadPending(b.ProducerID, key, value)
		}
		return m.Load(key, value)
	})
}
