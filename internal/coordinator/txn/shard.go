package txn

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// shard coordinates the transactional ids of one partition in one leader epoch.
type shard struct {
	c         *Coordinator
	partition int32
	epoch     int32
	ctx       context.Context // canceled when the shard ends
	cancel    context.CancelFunc
	ready     chan struct{} // closed when the partition is loaded

	mu    sync.Mutex // guards the rest; not held while waiting for the log
	txns  map[string]*transaction
	ended bool
	grown int64 // bytes appended since the last cleaning
}

// transaction is a transactional id.
type transaction struct {
	id     string
	status *status // as committed; nil while the first record is being written
	size   int64   // of the last record
	busy   bool    // a change is being written
	paying bool    // the markers that it owes are being sent
	// connection is the newest connection on which the producer has sent a request for the current transaction (T9).
	connection uint64
}

// recordOverhead is the approximate size of a record and its batch, without key and value.
const recordOverhead = 80

// end stops everything that the shard does. Requests in progress get statelog.ErrNotCoordinator.
func (s *shard) end() {
	s.cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ended {
		s.ended = true
		s.c.ids.Add(-int64(len(s.txns)))
	}
}

// load reads the partition up to the log end offset at the start of the leader epoch.
func (s *shard) load() error {
	log, began := s.c.o.Log, time.Now()
	_, end, err := log.Bounds(s.partition, s.epoch)
	if err == nil {
		err = log.AwaitHighWatermark(s.ctx, s.partition, s.epoch, end)
	}
	var start int64
	if err == nil {
		start, _, err = log.Bounds(s.partition, s.epoch)
	}
	if err != nil {
		return fmt.Errorf("load transactions: %w", err)
	}
	err = statelog.Replay(s.ctx, log, s.partition, s.epoch, start, end, func(b *recordbatch.Batch, from int64) error { return statelog.EachRecord(b, from, s.loaded) })
	if err != nil {
		return fmt.Errorf("load transactions: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ended {
		s.c.ids.Add(int64(len(s.txns)))
	}
	s.c.o.Logger.Info("transactions loaded", "partition", s.partition, "leader_epoch", s.epoch, "offsets", end-start, "ids", len(s.txns),
		"ms", time.Since(began).Milliseconds())
	return nil
}

// loaded applies a record that is being loaded.
func (s *shard) loaded(key, value []byte) error {
	id, st, err := decodeRecord(key, value)
	if err != nil || id == "" {
		return err
	}
	size := int64(len(key) + len(value) + recordOverhead)
	s.grown += size
	if st == nil {
		delete(s.txns, id)
	} else {
		s.txns[id] = &transaction{id: id, status: st, size: size}
	}
	return nil
}

// decision returns the next status of a transactional id, or the same one to change nothing. It may return both a status and an error: the
// error is then returned when the status is committed.
type decision func(t *transaction, now *status) (*status, error)

// change applies a decision to a transactional id, and returns its status when that is committed (T1). create allows a new id.
func (s *shard) change(id string, create bool, decide decision) (*status, error) {
	s.mu.Lock()
	t := s.txns[id]
	switch {
	case s.ended:
		s.mu.Unlock()
		return nil, statelog.ErrNotCoordinator
	case t != nil && t.busy:
		s.mu.Unlock()
		return nil, ErrConcurrent
	case t == nil && create && s.c.ids.Load() >= int64(s.c.o.MaxIDs):
		s.mu.Unlock()
		return nil, statelog.ErrStateFull
	}
	var now *status
	if t != nil {
		now = t.status
	}
	next, answer := decide(t, now)
	if next == now {
		s.mu.Unlock()
		return now, answer
	}
	if t == nil {
		t = &transaction{id: id}
		s.txns[id] = t
		s.c.ids.Add(1)
	}
	committed, err := s.write(t, next)
	s.mu.Unlock()
	if err == nil {
		err = <-committed // bounded by the log
	}
	return next, errors.Join(s.written(t, next, err), answer)
}

// write appends the record of a status; nil deletes the id. The channel receives the outcome. mu is held.
func (s *shard) write(t *transaction, next *status) (committed chan error, err error) {
	key, value := recordKey(t.id), []byte(nil)
	if next != nil {
		value = next.encode()
	}
	b := recordbatch.NewBuilder()
	b.Append(time.Now().UnixMilli(), key, value)
	batch, err := b.Build(recordbatch.None)
	if err != nil {
		return nil, err
	}
	t.busy = true
	committed = make(chan error, 1)
	if err := s.c.o.Log.Append(s.partition, s.epoch, batch, func(err error) { committed <- err }); err != nil {
		return nil, notWritten{err}
	}
	t.size = int64(len(key) + len(value) + recordOverhead)
	s.grown += t.size
	return committed, nil
}

// notWritten is the error of a record that was not appended.
type notWritten struct{ error }

func (e notWritten) Unwrap() error { return e.error }

// written applies a status that is committed, and sends markers if it has decided the outcome of a transaction. If the outcome of the write is
// unknown, the partition is loaded again.
func (s *shard) written(t *transaction, next *status, err error) error {
	s.mu.Lock()
	decided := next != t.status && next.decided()
	var not notWritten
	switch {
	case err == nil:
		t.status, t.busy = next, false
	case errors.As(err, &not):
		t.busy = false
	}
	if (err == nil && next == nil || t.status == nil && !t.busy) && s.txns[t.id] == t {
		delete(s.txns, t.id)
		s.c.ids.Add(-1)
	}
	s.mu.Unlock()
	switch {
	case err == nil:
		if decided {
			s.finish(t.id, next)
		}
		return nil
	case errors.Is(err, statelog.ErrNotCoordinator):
	case !errors.As(err, &not):
		s.c.o.Logger.Error("reloading transactions: the outcome of a write is unknown", "partition", s.partition, "error", err)
	}
	if !errors.As(err, &not) {
		s.c.begin(s, s.partition, s.epoch, loadRetryMin)
	}
	if errors.Is(err, statelog.ErrNotCoordinator) {
		return statelog.ErrNotCoordinator
	}
	return fmt.Errorf("%w: %w", statelog.ErrNotAvailable, err)
}

// look returns the committed status of a transactional id, or nil if there is none.
func (s *shard) look(id string) (*status, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return nil, statelog.ErrNotCoordinator
	}
	if t := s.txns[id]; t != nil {
		return t.status, nil
	}
	return nil, nil
}
