package txn

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
)

func (c *Coordinator) runUpkeep(ctx context.Context) {
	ticker := pause.NewTicker(c.o.UpkeepEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		terms, _ := c.host.Terms() // the others have their turn when they are loaded
		for _, t := range terms {
			(&shard{c, t}).upkeep()
		}
	}
}

// upkeep ends transactions that have exceeded their timeout (T7), sends the markers that are owed (T21), and deletes ids that were not used for
// a long time.
func (s *shard) upkeep() {
	var todo chores
	s.With(func(m *machine) {
		todo = m.chores()
		m.expire(s.c.o.IDExpiration)
	})
	for _, d := range todo.owing {
		s.c.host.Go(func() { s.pay(d.t, d.owed) })
	}
	for _, id := range todo.late {
		s.abortLate(id, todo.nowMs)
	}
}

func (s *status) expired(nowMs int64) bool {
	return s.state == Ongoing && nowMs-s.startedMs > int64(s.timeoutMs)
}

// active reports whether the coordinator has work to do for the id.
func (s *status) active() bool { return s.state.Open() || len(s.owed) > 0 }

// idle reports whether the id may be deleted once it is old enough.
func (s *status) idle() bool {
	if len(s.owed) > 0 {
		return false
	}
	return !s.state.Open()
}

func (s *status) unused(nowMs int64, after time.Duration) bool {
	return s.idle() && nowMs-s.updatedMs > after.Milliseconds()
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
