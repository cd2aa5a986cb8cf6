package partition

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/storage/segment"
)

// untimedStay is the time after which records without timestamps move from the WAL to a segment, unless segment.ms is shorter.
const untimedStay = time.Hour

// Expiry returns the time by which data expires, in Unix milliseconds. It returns 0 and false while nothing expires by time.
func (s *Store) Expiry() (nowMs int64, byTime bool) {
	if s.opts.ExpiryMs == nil {
		return s.opts.Now().UnixMilli(), true
	}
	nowMs = s.opts.ExpiryMs()
	return nowMs, nowMs > 0
}

// applyRetention deletes old pieces of all logs and expires producers.
func (s *Store) applyRetention() error {
	nowMs, byTime := s.Expiry()
	for _, l := range s.All() {
		if err := s.ending(); err != nil {
			return err
		}
		err := s.retain(l, nowMs, byTime)
		if err == nil && byTime {
			err = s.expireProducers(l, nowMs)
		}
		if err != nil {
			s.stopIfFailed(err)
			s.logger.Warn("retention failed", "partition", l.id.String(), "error", err)
		}
	}
	return s.trimPending()
}

// expireProducers removes the producers that have not appended for too long. A replay takes every batch in the WAL for just
// appended, so a State follows: otherwise each restart would bring producers back, and begin their expiration again.
func (s *Store) expireProducers(l *Log, nowMs int64) error {
	l.mu.Lock()
	if l.producers != nil && l.cfg.ProducerExpirationMs > 0 && l.producers.expire(nowMs-l.cfg.ProducerExpirationMs) {
		l.unsavedAges = true
	}
	save := l.unsavedAges && l.usable() == nil
	l.mu.Unlock()
	if !save || !s.fitsWAL(int(s.opts.CarryBytes), 0) { // the rest of the WAL is for the States that free it
		return nil
	}
	s.maint.Lock()
	defer s.maint.Unlock()
	_, err := s.writeState(l, 0) // if the log has changed, the next round tries again
	return err
}

// retain applies retention to one log.
func (s *Store) retain(l *Log, nowMs int64, byTime bool) error {
	if l.Tiered() {
		return l.retainLocal(nowMs, byTime)
	}
	l.mu.Lock()
	cfg, idle := *l.cfg, len(l.view) == 0 && l.active.base < 0
	err := l.usable()
	l.mu.Unlock()
	if err != nil || idle || l.follower.Load() || !cfg.Delete || cfg.RetentionBytes < 0 && cfg.RetentionMs < 0 {
		return err
	}
	if l.readOnly.Load() { // X5
		return nil
	}
	byTime = byTime && nowMs >= l.keepUntilMs.Load()
	filed := l.readFiledPieces()
	s.maint.Lock()
	defer s.maint.Unlock()
	pieces, err := l.pieces(&cfg, filed)
	if err != nil {
		return err
	}
	start := expired(pieces, &cfg, l.hw.Load(), nowMs, byTime)
	if l.follower.Load() {
		return nil
	}
	moved, err := l.advanceOwnStart(start)
	if err != nil && !errors.Is(err, ErrTiered) { // tiering is just beginning
		return err
	}
	if moved {
		s.logger.Info("retention moved the log start", "partition", l.id.String(), "start", start)
		s.needTrim(l)
	}
	return s.fileUntimed(l, s.opts.Now().UnixMilli())
}

// fileUntimed writes a tail of records without timestamps to a segment once it has been in the WAL for a while. Their age
// is then the age of the file, which neither a restart nor appends to later segments change. Store.maint is held.
func (s *Store) fileUntimed(l *Log, nowMs int64) error {
	l.mu.Lock()
	timed := slices.ContainsFunc(l.view, func(e entry) bool { return e.maxTs >= 0 })
	due := len(l.view) > 0 && l.cfg.RetentionMs >= 0 && nowMs-l.untimedFrom >= min(untimedStay.Milliseconds(), l.cfg.SegmentMs)
	l.mu.Unlock()
	if timed || !due || s.noSpace.Load() {
		return nil
	}
	err := s.materialize(l)
	if isDamage(err) {
		l.setDamaged(err)
	}
	if err == nil { // a start removes segments that no State names; if the log has changed since, the next round writes one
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
		return max(nowMs-timestampMs-c.PausedMs, nowMs-c.ResumedMs) // earlier pauses may have ended before the record was written
	}
	return nowMs - timestampMs
}

// trimPending trims the logs that were registered for it, and then removes the files of all obsolete segments. After an
// error other than damage of one log, the remaining logs are retried in the next round.
func (s *Store) trimPending() error {
	s.mu.Lock()
	logs := s.toTrim
	s.toTrim = nil
	s.mu.Unlock()
	if moved := s.space.startMoved.Load(); moved != nil {
		for _, l := range logs {
			(*moved)(l.id)
		}
	}
	var damaged error
	for i, l := range logs {
		err := s.ending()
		if err == nil {
			err = s.listAndTrim(l)
		}
		switch {
		case isDamage(err):
			damaged = errors.Join(damaged, err)
		case err != nil:
			s.mu.Lock()
			s.toTrim = append(s.toTrim, logs[i:]...)
			s.mu.Unlock()
			return worse(err, s.removeObsolete(s.obsolete.dueIDs()...))
		}
	}
	return worse(damaged, s.removeObsolete(s.obsolete.dueIDs()...))
}

// listAndTrim is trimLog for a caller without Store.maint. It first reads the list of segments,
// which touches every file after a start.
func (s *Store) listAndTrim(l *Log) error {
	_, err := l.segments()
	l.mu.Lock()
	usable := l.usable() == nil
	l.mu.Unlock()
	if err != nil && usable && !isDamage(err) {
		return err
	}
	s.maint.Lock()
	defer s.maint.Unlock()
	return s.trimLog(l)
}

// trimLog takes the segments below the log's start out of its list, after making the start durable. Their files are
// removed later. Store.maint is held.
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
		s.files.Forget(seg)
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
	for n < len(*segs) && ((*segs)[n].End.Load() <= start && n+1 < len(*segs) || active.base < 0) {
		n++
	}
	if n == 0 {
		return nil
	}
	rest := append([]*segment.Segment(nil), (*segs)[n:]...)
	if !l.replaceSegments(segs, &rest, gen) {
		return nil
	}
	for _, seg := range (*segs)[:n] {
		s.files.Forget(seg)
	}
	s.removeLater(l.id, (*segs)[:n])
	return nil
}

// replaceSegments replaces the list of segments. It returns false if the log has changed since its viewGen was gen; the
// log is then dirty again.
func (l *Log) replaceSegments(was, rest *[]*segment.Segment, gen uint32) bool {
	l.segMu.Lock()
	defer l.segMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.viewGen != gen {
		return false
	}
	return l.segs.CompareAndSwap(was, rest)
}
