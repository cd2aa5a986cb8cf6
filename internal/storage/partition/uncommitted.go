package partition

import (
	"fmt"
	"time"
)

// countInterval is the minimum time between two counts over all logs.
const countInterval = 10 * time.Millisecond

// AdmitUncommitted returns nil if a client may append n bytes, or ErrUncommitted if too many bytes are above the high
// watermark. Those cannot go to segments and have to be moved within the WAL. MaxUncommittedBytes limits them for this
// log, except for a single batch, and MaxNodeUncommittedBytes for all logs. A log with few uncommitted bytes is not
// refused because of other logs. Replicated batches are counted but not refused, because their leader limits them.
func (l *Log) AdmitUncommitted(n int) error {
	s := l.store
	l.mu.Lock()
	l.countUncommitted()
	own := l.uncommitted
	l.mu.Unlock()
	if own == 0 {
		return nil
	}
	if own+int64(n) > s.opts.MaxUncommittedBytes {
		return fmt.Errorf("%d bytes of %s are not replicated: %w", own, l.id, ErrUncommitted)
	}
	limit := s.opts.MaxNodeUncommittedBytes
	if s.uncommitted.Load()+int64(n) <= limit {
		return nil
	}
	logs := s.countAllUncommitted()
	if all := s.uncommitted.Load(); all+int64(n) > limit && own+int64(n) > limit/int64(max(logs, 1)) {
		return fmt.Errorf("%d bytes of this node's partitions are not replicated: %w", all, ErrUncommitted)
	}
	return nil
}

// UncommittedBytes returns the approximate size of what is above the high watermarks of all logs.
func (s *Store) UncommittedBytes() int64 {
	s.countAllUncommitted()
	return s.uncommitted.Load()
}

// countUncommitted subtracts what the high watermark has passed since the last call. The caller holds mu.
func (l *Log) countUncommitted() {
	hw := l.hw.Load()
	if l.uncommitted == 0 || hw <= l.countFrom {
		return
	}
	var passed int64
	i := l.find(l.countFrom)
	for ; i < len(l.view) && l.view[i].last() < hw; i++ {
		if l.view[i].base >= l.countFrom {
			passed += l.view[i].size()
		}
	}
	next := l.end.Load()
	if i < len(l.view) {
		next = l.view[i].base
	}
	l.countFrom = max(l.countFrom, next)
	l.addUncommitted(-passed)
}

// addUncommitted changes the counts. The caller holds mu.
func (l *Log) addUncommitted(n int64) {
	if n != 0 {
		l.uncommitted += n
		l.store.uncommitted.Add(n)
	}
}

// countAllUncommitted updates the count of the node, unless that was done recently, and returns the number of logs.
func (s *Store) countAllUncommitted() (logs int) {
	s.mu.Lock()
	logs = len(s.logs)
	now := time.Now()
	due := now.Sub(s.countedAt) >= countInterval
	if due {
		s.countedAt = now
	}
	s.mu.Unlock()
	if !due {
		return logs
	}
	for _, l := range s.All() {
		l.mu.Lock()
		l.countUncommitted()
		l.mu.Unlock()
	}
	return logs
}
