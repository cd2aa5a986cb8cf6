package partition

import (
	"math"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/segment"
)

// This file applies local.retention.ms and local.retention.bytes to tiered logs (S7).

const (
	// localShares is into how many segments the local retention is divided, so that the disk holds little more than that.
	localShares = 4
	// The least size of a segment that ends for the local retention by size, and by time. They bound the number of files while the store is
	// down.
	minLocalSegmentBytes = 4 << 20
	minAgedSegmentBytes  = 1 << 20
	// The least size and duration of a share in the WAL, where pieces cost no files.
	minShareBytes = 4 << 10
	minShareMs    = 1000
	// minOversizeBytes is the least size of a segment that is deleted because it alone exceeds the local retention by far.
	minOversizeBytes = 16 << 20
)

// localShareMs returns the time that one piece covers. LocalRetentionMs is not negative.
func (c *LogConfig) localShareMs() int64 { return max(c.LocalRetentionMs/localShares, minShareMs) }

// writeMark says that the records below end were written by a time in Unix milliseconds.
type writeMark struct{ end, ms int64 }

// Local is what retention wants of the records on this disk. An offset at or below the start means nothing.
type Local struct {
	// Wanted is the offset below which local retention would delete if the store had everything.
	Wanted int64
	// Expired is the offset below which retention.ms and retention.bytes would delete if the log consisted of its local records alone.
	Expired int64
	// BytesAbove is the approximate size of the records above the stored end.
	BytesAbove int64
}

// LocalRetention returns what retention wants now, for a log whose stored end is given. It may read from the disk.
func (l *Log) LocalRetention(storedEnd int64) (Local, error) {
	nowMs, byTime := l.store.Expiry()
	out := Local{BytesAbove: l.SizeFrom(max(storedEnd, l.Start()), math.MaxInt64)}
	cfg := l.Config()
	if !cfg.Delete {
		return out, nil
	}
	pieces, err := l.localPieces(&cfg)
	if err != nil {
		return out, err
	}
	if !l.readOnly.Load() { // X5
		out.Expired = expired(pieces, &cfg, l.hw.Load(), nowMs, byTime && nowMs >= l.keepUntilMs.Load())
	}
	out.Wanted = l.localStart(pieces, &cfg, l.hw.Load(), nowMs, byTime)
	return out, nil
}

// ExpiredBefore returns the timestamp below which records have exceeded retention.ms now. It returns false while nothing expires by time:
// in the trash (B9), while expiry waits (F14, R14), in a mirror and shortly after its cut-over (X5).
func (l *Log) ExpiredBefore() (ms int64, ok bool) {
	nowMs, byTime := l.store.Expiry()
	cfg := l.Config()
	if !cfg.Delete || cfg.RetentionMs < 0 || l.readOnly.Load() || nowMs < l.keepUntilMs.Load() || !byTime {
		return 0, false
	}
	ms = cfg.timeOfAge(cfg.RetentionMs, nowMs)
	return ms, ms > 0
}

// RetainLocal applies the local retention now, instead of in the next round.
func (l *Log) RetainLocal() error {
	if !l.Tiered() {
		return nil
	}
	return l.retainLocal(l.store.Expiry())
}

// retainLocal is retain for a tiered log.
func (l *Log) retainLocal(nowMs int64, byTime bool) (err error) {
	l.mu.Lock()
	cfg, limit, notify := *l.cfg, l.tier.limit, l.tier.moved
	moved, err := l.followFloor()
	l.mu.Unlock()
	defer func() {
		if moved {
			l.store.needTrim(l)
		}
		if moved && notify != nil {
			notify()
		}
	}()
	if err != nil || !cfg.Delete || limit <= l.Start() || l.follower.Load() {
		return err
	}
	pieces, err := l.localPieces(&cfg)
	if err != nil {
		return err
	}
	start := l.localStart(pieces, &cfg, min(limit, l.hw.Load()), nowMs, byTime)
	l.mu.Lock()
	defer l.mu.Unlock()
	if start <= l.start.Load() || start > l.tier.limit { // the leadership or the tiering may have ended meanwhile
		return nil
	}
	released, err := l.recordStart(start)
	moved = moved || released
	return err
}

// localPieces is pieces that divides the records in the WAL by the local retention too.
func (l *Log) localPieces(cfg *LogConfig) ([]piece, error) {
	c := *cfg
	if c.Tiered && c.LocalRetentionBytes >= 0 {
		c.RetentionBytes = c.LocalRetentionBytes // so that the sizes of carried batches are read
		c.SegmentBytes = min(c.SegmentBytes, max(c.LocalRetentionBytes/localShares, minShareBytes))
	}
	if c.Tiered && c.LocalRetentionMs >= 0 {
		c.SegmentMs = min(c.SegmentMs, c.localShareMs())
	}
	filed := l.readFiledPieces()
	l.store.maint.Lock()
	defer l.store.maint.Unlock()
	return l.pieces(&c, filed)
}

// localStart returns the offset, at most limit, up to which local retention deletes pieces; 0 if it deletes none.
func (l *Log) localStart(pieces []piece, cfg *LogConfig, limit, nowMs int64, byTime bool) (start int64) {
	if !cfg.Tiered {
		return 0
	}
	byTime = byTime && cfg.LocalRetentionMs >= 0
	old := func(ms int64) bool { return cfg.age(ms, nowMs) > cfg.LocalRetentionMs }
	var marks []writeMark
	if byTime {
		marks = l.markWritten(cfg, l.store.opts.Now().UnixMilli(), old)
	}
	var total int64
	for i := range pieces {
		total += pieces[i].bytes
	}
	for i := range pieces {
		p := &pieces[i]
		if p.end > limit || p.open && l.readOnly.Load() { // X7 compares the last batch of a mirror
			break
		}
		if !p.exceeds(cfg.LocalRetentionBytes, total) && !(byTime && (old(p.maxTs) || old(l.writtenBy(p.end, marks, nowMs)))) {
			break
		}
		total, start = total-p.bytes, p.end
	}
	return start
}

// exceeds reports whether the first piece of a log with total bytes is deleted for a local retention by size. A segment from before
// tiering may be far larger than the retention, and would stay until that much was written after it.
func (p *piece) exceeds(retention, total int64) bool {
	return retention >= 0 && (!p.open && total-p.bytes >= retention || p.bytes/2 > retention && p.bytes > minOversizeBytes)
}

// markWritten records that the log has been written up to its end by now, and returns the marks. They are one share apart, and all but the
// first are younger than the retention, so there are few.
func (l *Log) markWritten(cfg *LogConfig, nowMs int64, old func(ms int64) bool) []writeMark {
	l.mu.Lock()
	defer l.mu.Unlock()
	t, end := l.tiering(), l.end.Load()
	t.marks = slices.DeleteFunc(t.marks, func(m writeMark) bool { return m.end > end })
	if n := len(t.marks); n == 0 || t.marks[n-1].end < end && nowMs-t.marks[n-1].ms >= cfg.localShareMs() {
		t.marks = append(t.marks, writeMark{end: end, ms: nowMs})
	}
	for len(t.marks) > 1 && old(t.marks[1].ms) {
		t.marks = t.marks[1:]
	}
	return slices.Clone(t.marks)
}

// writtenBy returns a time by which the piece that ends at end was written. Later timestamps of its records do not count (S7).
func (l *Log) writtenBy(end int64, marks []writeMark, nowMs int64) int64 {
	ms := nowMs
	if i := slices.IndexFunc(marks, func(m writeMark) bool { return m.end >= end }); i >= 0 {
		ms = marks[i].ms
	}
	if segs := l.segs.Load(); segs != nil {
		if i := segment.Find(*segs, end-1); i >= 0 && (*segs)[i].End.Load() >= end {
			if info, err := l.store.fs.Stat((*segs)[i].Path + segment.LogSuffix); err == nil { // without the file's age, the piece stays longer
				ms = min(ms, info.ModTime().UnixMilli())
			}
		}
	}
	return ms
}
