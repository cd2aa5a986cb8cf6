package partition

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	// clockJump is the drift between the wall and the monotonic clock, from one check to the next, that pauses
	// retention by time.
	clockJump = 30 * time.Second
	// clockPause is the length of that pause, so that a wrong clock can be corrected before it causes deletions.
	clockPause = time.Hour
	// untimedIdle is the time without appends after which records without timestamps move from the WAL to a segment.
	untimedIdle = time.Hour
)

// clockWatch compares the wall clock with the monotonic one.
type clockWatch struct {
	mu     sync.Mutex // guards the following fields
	last   time.Time
	paused time.Time // retention by time is paused until then
}

func (c *clockWatch) start(now time.Time) { c.last = now }

// look checks the clocks and returns by how much the wall clock has jumped since the last check, or 0. The caller holds mu.
func (c *clockWatch) look(now time.Time) (jump time.Duration) {
	jump = wallJump(now, c.last, now.Sub(c.last))
	c.last = now
	if jump.Abs() < clockJump {
		return 0
	}
	c.paused = now.Add(clockPause)
	return jump
}

// wallJump returns how much further the wall clock advanced between two readings than the monotonic one.
func wallJump(now, last time.Time, monotonic time.Duration) time.Duration {
	return now.Round(0).Sub(last.Round(0)) - monotonic
}

// piece is a part of a log that retention deletes as a whole: a segment, or a segment's worth of records that are only
// in the WAL.
type piece struct {
	end   int64 // exclusive
	bytes int64
	maxTs int64 // largest timestamp in ms; if no record has one, the time of the last write
	open  bool  // the last piece, which retention by size keeps
}

// clockSteady reports whether decisions by time may be taken now: the clock has not jumped recently (R14).
func (s *Store) clockSteady() bool {
	s.clock.mu.Lock()
	defer s.clock.mu.Unlock()
	now := s.opts.Now()
	if jump := s.clock.look(now); jump != 0 {
		s.logger.Warn("clock jumped: pausing time-based retention and compaction", "jump", jump, "until", s.clock.paused)
	}
	return !now.Before(s.clock.paused)
}

// applyRetention deletes old pieces of all logs and expires producers.
func (s *Store) applyRetention() error {
	now, byTime := s.opts.Now(), s.clockSteady()
	for _, l := range s.All() {
		if err := s.ending(); err != nil {
			return err
		}
		if err := s.retain(l, now.UnixMilli(), byTime); err != nil {
			s.logger.Warn("retention failed", "partition", l.id.String(), "error", err)
		}
	}
	return s.trimPending()
}

// retain applies retention to one log.
func (s *Store) retain(l *Log, nowMs int64, byTime bool) error {
	l.mu.Lock()
	cfg, idle := *l.cfg, len(l.view) == 0 && l.active.base < 0
	err := l.usable()
	if l.producers != nil && err == nil && byTime && cfg.ProducerExpirationMs > 0 {
		l.producers.expire(nowMs - cfg.ProducerExpirationMs)
	}
	l.mu.Unlock()
	if err != nil || idle || l.follower.Load() || !cfg.Delete || cfg.RetentionBytes < 0 && cfg.RetentionMs < 0 {
		return err
	}
	s.maint.Lock()
	defer s.maint.Unlock()
	pieces, err := l.pieces(cfg.SegmentBytes)
	if err != nil {
		return err
	}
	start := expired(pieces, &cfg, l.hw.Load(), nowMs, byTime)
	if l.follower.Load() {
		return nil
	}
	moved, err := l.advanceStart(start)
	if err != nil {
		return err
	}
	if !moved {
		return s.fileUntimed(l, nowMs)
	}
	s.logger.Info("retention moved the log start", "partition", l.id.String(), "start", start)
	s.needTrim(l)
	return nil
}

// fileUntimed writes a tail of records without timestamps to a segment if the log is idle. Their age is then the age of
// the file, which a restart does not change. Store.maint is held.
func (s *Store) fileUntimed(l *Log, nowMs int64) error {
	l.mu.Lock()
	timed := slices.ContainsFunc(l.view, func(e entry) bool { return e.maxTs >= 0 })
	idle := len(l.view) > 0 && l.cfg.RetentionMs >= 0 && nowMs-l.untimedMs >= untimedIdle.Milliseconds()
	l.mu.Unlock()
	if timed || !idle || s.noSpace.Load() {
		return nil
	}
	err := s.materialize(l)
	if isDamage(err) {
		l.setDamaged(err)
	}
	if err == nil { // a start removes segments that no State names; if the log has changed since, it is not idle
		_, err = s.writeState(l, 0)
	}
	return err
}

// expired returns the offset up to which pieces can be deleted, or 0 if there are none.
func expired(pieces []piece, cfg *LogConfig, hw, nowMs int64, byTime bool) int64 {
	var total, start int64
	for i := range pieces {
		total += pieces[i].bytes
	}
	for i := range pieces {
		p := &pieces[i]
		old := byTime && cfg.RetentionMs >= 0 && cfg.age(p.maxTs, nowMs) > cfg.RetentionMs
		big := cfg.RetentionBytes >= 0 && !p.open && total-p.bytes >= cfg.RetentionBytes
		if p.end > hw || !old && !big {
			break
		}
		total -= p.bytes
		start = p.end
	}
	return start
}

// age returns the age of a record that counts for retention.
func (c *LogConfig) age(timestampMs, nowMs int64) int64 {
	if timestampMs < c.ResumedMs {
		return nowMs - timestampMs - c.PausedMs
	}
	return nowMs - timestampMs
}

// pieces returns the parts of the log. Store.maint is held.
func (l *Log) pieces(segmentBytes int64) ([]piece, error) {
	segs, err := l.segments()
	if err != nil {
		return nil, err
	}
	var out []piece
	start := l.Start()
	for _, seg := range segs {
		if seg.end.Load() <= start || seg.size.Load() == 0 { // K10: a segment without records does not stop retention
			continue
		}
		ts, err := l.segmentMaxTs(seg)
		if err != nil {
			return nil, err
		}
		if ts < 0 {
			info, err := l.store.fs.Stat(seg.path + logSuffix)
			if err != nil {
				return nil, fmt.Errorf("find age of segment %s: %w", seg.path, err)
			}
			ts = info.ModTime().UnixMilli()
		}
		out = append(out, piece{end: seg.end.Load(), bytes: seg.size.Load(), maxTs: ts})
	}
	l.mu.Lock()
	carried, untimedMs := l.carriedBytes, l.untimedMs
	l.mu.Unlock()
	inWAL := len(out)
	last := piece{maxTs: noMaxTs, bytes: carried, open: true}
	l.eachView(max(start, l.segEnd.Load()), func(e *entry) bool {
		if last.bytes+e.size() > segmentBytes && last.end > 0 {
			last.open = false
			out = append(out, last)
			last = piece{maxTs: noMaxTs, open: true}
		}
		last.end = e.last() + 1
		last.bytes += e.size()
		last.maxTs = max(last.maxTs, e.maxTs)
		return true
	})
	if last.end > 0 {
		out = append(out, last)
	} else if n := len(out); n > 0 {
		out[n-1].open = true
	}
	for i := inWAL; i < len(out); i++ {
		if out[i].maxTs < 0 {
			out[i].maxTs = untimedMs
		}
	}
	return out, nil
}

// trimPending removes segments below the start of logs that were registered for it. After an error other than damage
// of one log, the remaining logs are retried in the next round.
func (s *Store) trimPending() error {
	s.mu.Lock()
	logs := s.toTrim
	s.toTrim = nil
	s.mu.Unlock()
	var damaged error
	for i, l := range logs {
		err := s.ending()
		if err == nil {
			s.maint.Lock()
			err = s.trimLog(l)
			s.maint.Unlock()
		}
		switch {
		case isDamage(err):
			damaged = errors.Join(damaged, err)
		case err != nil:
			s.mu.Lock()
			s.toTrim = append(s.toTrim, logs[i:]...)
			s.mu.Unlock()
			return err
		}
	}
	return damaged
}

// trimLog removes the segments below the log's start, after making the start durable. Store.maint is held.
func (s *Store) trimLog(l *Log) (err error) {
	l.mu.Lock()
	dirty, start, active, gen, gone, seq := l.dirty, l.start.Load(), l.active, l.viewGen, l.usable(), l.dirtySeq
	stale := l.stale
	l.dirty, l.stale = false, nil
	l.mu.Unlock()
	defer func() {
		if err != nil && !isDamage(err) { // retry before anything is written to segments
			l.mu.Lock()
			l.dirty = true
			l.mu.Unlock()
		}
	}()
	for _, seg := range stale {
		s.files.forget(seg)
	}
	if !dirty || gone != nil {
		return nil
	}
	if _, err := l.segments(); err != nil {
		return err
	}
	segs := l.segs.Load()
	if segs == nil || len(*segs) == 0 { // nil: the log was reset just now
		return nil
	}
	if seq > s.wal.DurableSeq() { // the first of many logs syncs for all
		if err := s.syncWAL(); err != nil {
			return fmt.Errorf("trim %s: %w", l.id, err)
		}
	}
	n := 0
	for n < len(*segs) && ((*segs)[n].end.Load() <= start && n+1 < len(*segs) || active.base < 0) {
		n++
	}
	if n == 0 {
		return nil
	}
	rest := append([]*segment(nil), (*segs)[n:]...)
	if !l.replaceSegments(segs, &rest, gen) {
		return nil
	}
	for _, seg := range (*segs)[:n] {
		s.files.forget(seg)
		if err := removeSegment(s.fs, seg.path); err != nil {
			return fmt.Errorf("trim %s: %w", l.id, err)
		}
	}
	return nil
}

// replaceSegments replaces the list of segments. It returns false if the log has changed since its viewGen was gen; the
// log is then dirty again.
func (l *Log) replaceSegments(was, rest *[]*segment, gen uint32) bool {
	l.segMu.Lock()
	defer l.segMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.viewGen != gen {
		return false
	}
	return l.segs.CompareAndSwap(was, rest)
}
