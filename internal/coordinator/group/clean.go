package group

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

const (
	// rewriteBytes is the approximate amount of live state in one append of the cleaner.
	rewriteBytes = 256 << 10
	// rewriteRetry is how long the cleaner waits before it retries a partition after a failure.
	rewriteRetry = 10 * time.Second
)

// needsRewrite reports whether the log is much larger than the live state.
func (m *machine) needsRewrite() bool {
	return !m.rewriting && !m.now.Before(m.rewriteAfter) &&
		(m.grown.bytes > 2*m.live.bytes+m.cfg.CleanBytes || m.grown.records > 2*m.live.records+m.cfg.CleanRecords)
}

// liveRecords appends the records of the group's current state to into.
func (m *machine) liveRecords(g *group, into []record) []record {
	if g.stored != nil {
		into = append(into, record{groupKey(g.id), g.stored})
	}
	for topic, partitions := range g.offsets {
		for partition, o := range partitions {
			into = append(into, record{offsetKey(g.id, topic, partition), m.encode(&o)})
		}
	}
	return into
}

// rewriteSome appends the live state of the first groups in ids, about one batch, and returns the remaining ids. Deleted groups need no
// records: their tombstones are either in the part of the log that is dropped or after it.
func (m *machine) rewriteSome(ids []string, then func(error)) (rest []string, err error) {
	var records []record
	bytes := 0
	for len(ids) > 0 && bytes < rewriteBytes {
		if g := m.groups[ids[0]]; g != nil {
			before := len(records)
			records = m.liveRecords(g, records)
			for _, r := range records[before:] {
				bytes += r.size()
			}
		}
		ids = ids[1:]
	}
	if len(records) == 0 {
		m.afterWrite(m.appended, then)
		return ids, nil
	}
	return ids, m.appendAll(nil, records, then) // the limit may have been lowered since they were written
}

// runCleaner rewrites partitions whose log has grown, one at a time.
func (c *Coordinator) runCleaner(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.cleanWake:
		}
		for _, s := range c.all() {
			if err := s.clean(); err != nil && ctx.Err() == nil {
				c.cfg.Logger.Warn("cannot clean group partition", "partition", s.partition, "error", err)
			}
		}
	}
}

// clean appends the live state at the end of the log and, once it is durable, moves the log start to the first of these records. A crash
// in between is harmless: the log then holds the state twice.
func (s *shard) clean() error {
	t := s.term.Load()
	if t == nil {
		return nil
	}
	ids, from, err := s.beginRewrite(t)
	if err != nil || from < 0 {
		return err
	}
	began, groups := time.Now(), len(ids)
	err = s.rewrite(t, ids, from)
	s.mu.Lock()
	t.m.rewriting = false
	if err != nil {
		t.m.rewriteAfter = time.Now().Add(rewriteRetry)
	}
	s.unlock()
	if err == nil {
		s.c.cfg.Logger.Info("group partition cleaned", "partition", s.partition, "groups", groups, "log_start", from,
			"ms", time.Since(began).Milliseconds())
	}
	return err
}

// beginRewrite returns the groups to rewrite and the offset below which no record will be needed, or -1 if there is nothing to do.
func (s *shard) beginRewrite(t *term) (ids []string, from int64, err error) {
	s.mu.Lock()
	defer s.unlock()
	if s.term.Load() != t || t.m == nil || !t.m.needsRewrite() {
		return nil, -1, nil
	}
	stable, err := s.c.store.StableOffset(s.partition, t.epoch) // the offsets of open transactions are still needed (T17)
	if err != nil {
		t.m.rewriteAfter = time.Now().Add(rewriteRetry)
		return nil, -1, fmt.Errorf("bounds: %w", err)
	}
	t.m.rewriting, t.m.grown = true, size{}
	return slices.Collect(maps.Keys(t.m.groups)), stable, nil
}

// rewrite appends the live state in portions, so that requests are served in between. Each portion is durable before the next is appended.
func (s *shard) rewrite(t *term, ids []string, from int64) error {
	durable := make(chan error, 1)
	for {
		s.mu.Lock()
		var err error
		if s.term.Load() != t {
			err = statelog.ErrNotCoordinator
		} else {
			t.m.now = time.Now()
			ids, err = t.m.rewriteSome(ids, func(err error) { durable <- err })
		}
		s.unlock()
		if err != nil {
			return fmt.Errorf("rewrite live state: %w", err)
		}
		select {
		case err = <-durable:
		case <-t.ctx.Done():
			err = statelog.ErrNotCoordinator
		}
		if err != nil {
			return fmt.Errorf("rewrite live state: %w", err)
		}
		if len(ids) == 0 {
			break
		}
	}
	if err := s.c.store.AdvanceStart(s.partition, t.epoch, from); err != nil {
		return fmt.Errorf("advance log start to %d: %w", from, err)
	}
	return nil
}
