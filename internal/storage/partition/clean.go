package partition

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
)

const (
	// cleanRetry is the retry interval for logs that could not be cleaned, for example because the high watermark lags.
	cleanRetry = time.Second
	// cleanBytes is the number of bytes that the cleaner reads at once.
	cleanBytes = 1 << 20
	// bytesPerKey is the memory that a key takes in the map of latest offsets, at its lowest load.
	bytesPerKey = 56

	defaultDedupeBytes = 128 << 20
)

// errNoRoom is returned when the disk has too little space to rewrite a segment. It does not affect appends.
var errNoRoom = errors.New("not enough free space to compact")

// CompactionStats counts what the cleaner has done since the start.
type CompactionStats struct {
	Runs           int64 // over one log each
	RemovedRecords int64
	RemovedBytes   int64
	Waiting        int // logs whose clean goal is not reached
}

type compactionCounters struct {
	runs, records, bytes atomic.Int64
	left                 atomic.Int64 // logs that the current round of the cleaner has yet to process
}

// CompactionStats returns what the cleaner has done since the start.
func (s *Store) CompactionStats() CompactionStats {
	s.mu.Lock()
	waiting := len(s.toClean)
	s.mu.Unlock()
	c := &s.compaction
	return CompactionStats{Runs: c.runs.Load(), RemovedRecords: c.records.Load(), RemovedBytes: c.bytes.Load(), Waiting: waiting + int(c.left.Load())}
}

// needClean queues a log that has not reached its clean goal, and wakes the cleaner.
func (s *Store) needClean(l *Log) {
	s.deferClean(l)
	signal(s.compact)
}

// deferClean queues a log for the cleaner's next round without waking the cleaner.
func (s *Store) deferClean(l *Log) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !l.toClean {
		l.toClean = true
		s.toClean = append(s.toClean, l)
	}
}

// runCleaner cleans logs, one at a time, until ctx ends.
func (s *Store) runCleaner(ctx context.Context) {
	retry := pause.NewTicker(cleanRetry)
	defer retry.Stop()
	var complainedAt time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-retry.C:
		case <-s.compact:
		}
		if closed := s.judge(s.cleanRound(), &complainedAt); closed {
			return
		}
	}
}

// cleanRound runs the cleaner once for each log whose goal is not reached.
func (s *Store) cleanRound() error {
	s.mu.Lock()
	logs := s.toClean
	s.toClean = nil
	for _, l := range logs {
		l.toClean = false
	}
	s.mu.Unlock()
	var errs []error
	defer s.compaction.left.Store(0)
	for i, l := range logs {
		s.compaction.left.Store(int64(len(logs) - i))
		done, err := s.cleanIfRoom(l)
		switch {
		case diskFailed(err): // before another log writes anything
			return err
		case errors.Is(err, ErrDropped) && s.ending() != nil:
			for _, l := range logs[i:] {
				s.deferClean(l)
			}
			return err
		case errors.Is(err, ErrDropped):
		case isDamage(err): // K12: the replica is repaired as after a failed read
			errs = append(errs, err, l.confirmDamage())
			s.deferClean(l)
		default:
			errs = append(errs, err)
			if !done {
				s.deferClean(l)
			}
		}
	}
	return errors.Join(errs...)
}

// cleanLog runs the cleaner for a log. It returns false if there is more to do.
func (s *Store) cleanLog(l *Log) (done bool, err error) {
	if !l.rewriting.TryLock() {
		return false, nil
	}
	defer l.rewriting.Unlock()
	began := time.Now()
	r, done, err := s.beginClean(l)
	if r == nil {
		return done, worse(err, s.freeReplaced(l))
	}
	if err := r.findLatest(); err != nil {
		return false, r.outcome(err)
	}
	if err := r.rewrite(); err != nil {
		return false, r.outcome(err)
	}
	if done, err = r.finish(); err != nil {
		return false, r.outcome(err)
	}
	s.compaction.runs.Add(1)
	s.compaction.records.Add(r.removed)
	s.compaction.bytes.Add(r.bytesRemoved)
	s.logger.Debug("partition compacted", "partition", l.id.String(), "clean", r.clean, "purge", r.purge, "keys", len(r.latest),
		"removed_records", r.removed, "removed_bytes", r.bytesRemoved, "took", time.Since(began))
	return done, nil
}

// freeReplaced removes the log's obsolete segments now, because the cleaner may need their space
// next. A damaged file does not stop the cleaner: the background removal retries and reports it.
func (s *Store) freeReplaced(l *Log) error {
	if err := s.removeObsolete(l.id); !isDamage(err) {
		return err
	}
	return nil
}

// outcome wraps the error of a run. It returns nil if a change of the log has invalidated the run; the next run starts over.
func (r *cleanRun) outcome(err error) error {
	changed := errors.Is(err, errAbandoned) || errors.Is(err, errMoved) || errors.Is(err, ErrOutOfRange) || r.setPoints(func() {}) != nil
	if changed && !diskFailed(err) {
		return nil
	}
	return fmt.Errorf("clean %s: %w", r.l.id, err)
}

// beginClean writes everything below the log's goal to segments and seals them. It returns nil if there is nothing to
// clean (done is true), or if cleaning has to wait (done is false).
func (s *Store) beginClean(l *Log) (r *cleanRun, done bool, err error) {
	l.mu.Lock()
	start := l.start.Load()
	r = &cleanRun{s: s, l: l, gen: l.viewGen, cfg: *l.cfg, from: max(l.points.clean, start), pace: pacer{s: s}}
	r.clean = max(l.goal.clean, r.from)
	r.purge = min(max(l.goal.purge, l.points.purge), r.clean)
	unusable, idle := l.usable() != nil || l.firstFault() != nil, !l.cleanWork()
	l.mu.Unlock()
	// Above the last stable offset it is not known which records belong to aborted transactions.
	stable := min(l.StableOffset(), l.durable.Load())
	switch {
	case unusable:
		return nil, true, nil
	case idle || stable >= r.clean:
	case !l.follower.Load() || !s.low():
		return nil, false, nil
	default:
		if some, err := r.stopAt(stable); !some {
			return nil, false, err
		}
	}
	s.maint.Lock()
	defer s.maint.Unlock()
	if idle {
		s.removeReplaced(l)
		return nil, len(l.replaced) == 0, nil
	}
	if err = s.roomToClean(l.unwrittenBytes()); err == nil {
		err = s.materializeSome(l, allBytes, r.clean)
	}
	if err != nil {
		return nil, false, fmt.Errorf("clean %s: %w", l.id, err)
	}
	if !r.ready() {
		return nil, false, nil
	}
	return r, false, nil
}

// ready reports whether everything below the clean point is in sealed segments. Otherwise the log has changed, or has segments to
// remove first. Store.maint is held.
func (r *cleanRun) ready() bool {
	r.l.mu.Lock()
	defer r.l.mu.Unlock()
	return r.l.segEnd.Load() >= r.clean && (r.l.active.base >= r.clean || r.l.active.bytes == 0)
}

// saveState makes the current list of segments durable, so that replaced segments can be removed. Store.maint is held.
func (s *Store) saveState(l *Log) error {
	if err := s.renewState(l, 0); err != nil {
		return err
	}
	if err := s.syncWAL(); err != nil {
		return err
	}
	for _, v := range l.replaced {
		v.durable = true
	}
	s.removeReplaced(l)
	return nil
}
