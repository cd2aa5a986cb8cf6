package txn

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"
)

// cleanBytes is how much the log of a partition may exceed twice its live state before it is cleaned.
const cleanBytes = 8 << 20

// upkeep ends transactions that have exceeded their timeout (T7), sends the markers that are owed (T21), deletes ids that were not used for a long
// time, and cleans the log.
func (s *shard) upkeep(ctx context.Context) {
	select {
	case <-s.ready:
	default:
		return
	}
	now := nowMs()
	var late, unused []string
	owing := map[*transaction][]owedMarker{}
	var live int64
	s.mu.Lock()
	for id, t := range s.txns {
		live += t.size
		switch st := t.status; {
		case t.busy || st == nil:
		case st.expired(now):
			late = append(late, id)
		case st.unused(now, s.c.o.IDExpiration):
			unused = append(unused, id)
		}
		if t.status != nil && len(t.status.owed) > 0 && !t.paying {
			owing[t], t.paying = t.status.owed, true
		}
	}
	grown := s.grown > 2*live+cleanBytes
	s.mu.Unlock()
	for t, owed := range owing {
		s.c.spawn(func() { s.pay(t, owed) })
	}
	for _, id := range late {
		s.abortLate(id, now)
	}
	for _, id := range unused {
		_, _ = s.change(id, false, func(_ *transaction, st *status) (*status, error) { // a failure is repeated by the next round
			if st != nil && st.unused(now, s.c.o.IDExpiration) {
				return nil, nil
			}
			return st, nil
		})
	}
	if grown {
		if err := s.clean(ctx); err != nil && s.ctx.Err() == nil {
			s.c.o.Logger.Warn("cannot clean transaction state", "partition", s.partition, "error", err)
		}
	}
}

func (s *status) expired(nowMs int64) bool {
	return s.state == Ongoing && nowMs-s.startedMs > int64(s.timeoutMs)
}

func (s *status) unused(nowMs int64, after time.Duration) bool {
	if len(s.owed) > 0 {
		return false
	}
	return (s.state == Empty || s.state == CompleteCommit || s.state == CompleteAbort) && nowMs-s.updatedMs > after.Milliseconds()
}

// abortLate aborts a transaction that has exceeded its timeout.
func (s *shard) abortLate(id string, now int64) {
	st, err := s.change(id, false, func(_ *transaction, st *status) (*status, error) {
		if st != nil && st.expired(now) {
			return st.fence(now), nil
		}
		return st, nil
	})
	if err == nil && st != nil && st.state == PrepareAbort {
		s.c.o.Logger.Info("transaction aborted: it exceeded its timeout", "transactional_id", id, "producer", st.producer, "timeout_ms", st.timeoutMs)
	}
}

// clean appends the live state at the end of the log and, once it is committed, moves the log start to the first of these records. A crash in
// between is harmless: the log then holds the state twice. An id with a change in progress is written after that, because the record of the
// change may be below the new log start.
func (s *shard) clean(ctx context.Context) error {
	_, from, err := s.c.o.Log.Bounds(s.partition, s.epoch)
	if err != nil {
		return err
	}
	s.mu.Lock()
	ids := slices.Collect(maps.Keys(s.txns))
	s.grown = 0
	s.mu.Unlock()
	for len(ids) > 0 {
		var busy []string
		for some := range slices.Chunk(ids, rewriteIDs) {
			again, err := s.rewrite(some)
			if err != nil {
				return err
			}
			busy = append(busy, again...)
		}
		if ids = busy; len(ids) > 0 {
			if err := wait(ctx, markerRetryMin); err != nil {
				return err
			}
		}
	}
	return s.c.o.Log.AdvanceStart(s.partition, s.epoch, from)
}

// rewriteIDs is how many ids are written at once. They cannot change until their records are committed.
const rewriteIDs = 500

// rewrite appends the current records of the given ids again. It returns the ids that have a change in progress.
func (s *shard) rewrite(ids []string) (busy []string, err error) {
	type record struct {
		t         *transaction
		st        *status
		committed chan error
		err       error
	}
	var records []record
	s.mu.Lock()
	for _, id := range ids {
		switch t := s.txns[id]; {
		case t == nil:
		case t.busy:
			busy = append(busy, id)
		default:
			r := record{t: t, st: t.status}
			r.committed, r.err = s.write(t, t.status)
			records = append(records, r)
		}
	}
	s.mu.Unlock()
	for _, r := range records {
		if r.err == nil {
			r.err = <-r.committed
		}
		err = errors.Join(err, s.written(r.t, r.st, r.err))
	}
	return busy, err
}
