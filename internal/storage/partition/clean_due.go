package partition

import (
	"math"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

// NextClean returns the offset to which the leader of a compacted log may move the clean point now: the end of a batch, as
// far as min.compaction.lag.ms allows. It returns false if the log has too little to clean, if the last goal is not reached
// yet, or if a lag is set and expiry waits: now is the time of Store.Expiry.
// It may read from the disk. After an error it returns false; reads report damage.
func (l *Log) NextClean(now time.Time) (clean int64, ok bool) {
	l.mu.Lock()
	cfg, idle := *l.cfg, l.usable() != nil || l.firstFault() != nil || l.cleanWork()
	from := max(l.points.clean, l.start.Load())
	l.mu.Unlock()
	stable := l.StableOffset()
	timed := cfg.MinCompactionLagMs > 0 || cfg.MaxCompactionLagMs < math.MaxInt64
	if !cfg.Compact || idle || from >= stable || timed && now.UnixMilli() == 0 {
		return 0, false
	}
	clean, err := l.newestBatch(stable) // this batch is kept, so that every reader finds a batch that reaches its end offset
	if err == nil && cfg.MinCompactionLagMs > 0 {
		young := cfg.timeOfAge(cfg.MinCompactionLagMs, now.UnixMilli())
		var at int64
		if at, err = l.findTime(from, func(maxTs int64) bool { return maxTs > young }, young+1); at >= 0 {
			clean = min(clean, at)
		}
	}
	if err != nil || clean <= from {
		return 0, false
	}
	dirty, err := l.bytesIn(from, clean)
	if err != nil {
		return 0, false
	}
	all, err := l.bytesIn(l.Start(), clean)
	if err != nil {
		return 0, false
	}
	if dirty > 0 && float64(dirty) >= cfg.MinCleanableRatio*float64(all) {
		return clean, true
	}
	if cfg.MaxCompactionLagMs < math.MaxInt64 && l.olderThan(from, stable, now.UnixMilli()-cfg.MaxCompactionLagMs) {
		return clean, true
	}
	return 0, false
}

// timeOfAge returns the latest timestamp up to which all records have at least the given age; see age.
func (c *LogConfig) timeOfAge(ageMs, nowMs int64) int64 {
	at := nowMs - ageMs
	if at < c.ResumedMs {
		return at - c.PausedMs
	}
	return at
}

// TombstoneWaitMs returns for how long tombstones stay that have been waiting since sinceMs: delete.retention.ms, plus the time in the
// trash, in which no consumer could read them (B9).
func (c *LogConfig) TombstoneWaitMs(sinceMs int64) int64 {
	paused := max(min(c.PausedMs, c.ResumedMs-sinceMs), 0)
	return min(c.DeleteRetentionMs, math.MaxInt64-paused) + paused
}

// olderThan reports whether the first batch from offset from on has only records from before beforeMs.
func (l *Log) olderThan(from, limit, beforeMs int64) bool {
	b, err := l.Read(nil, from, limit, 1, true)
	if err != nil || len(b) == 0 {
		return false
	}
	h, err := recordbatch.ParseHeader(b)
	return err == nil && h.MaxTimestamp < beforeMs
}

// newestBatch returns the base offset of the last batch that ends below limit, or -1.
func (l *Log) newestBatch(limit int64) (int64, error) {
	l.mu.Lock()
	for i := l.find(limit) - 1; i >= 0; i-- {
		if e := &l.view[i]; !e.gap() {
			defer l.mu.Unlock()
			return e.base, nil
		}
	}
	l.mu.Unlock()
	segs, err := l.segments()
	if err != nil {
		return -1, err
	}
	for i := len(segs) - 1; i >= 0; i-- {
		if segs[i].Base >= limit || segs[i].Size.Load() == 0 {
			continue
		}
		if base, err := l.newestIn(segs[i], limit); err != nil || base >= 0 {
			return base, err
		}
	}
	return -1, nil
}

func (l *Log) newestIn(s *segment.Segment, limit int64) (base int64, err error) {
	h, err := l.store.files.Open(s)
	if err != nil {
		return -1, err
	}
	defer l.store.files.Release(h)
	from, err := h.LookupOffset(limit - 1)
	if err != nil {
		return -1, err
	}
	base = -1
	err = h.ScanBy(segment.WalkBlock, from, s.Size.Load(), func(hdr *recordbatch.Header, _ int64) bool {
		if hdr.LastOffset() >= limit {
			return false
		}
		base = hdr.BaseOffset
		return true
	})
	return base, err
}

// bytesIn returns the size of the batches in [from, to).
func (l *Log) bytesIn(from, to int64) (int64, error) {
	segs, err := l.segments()
	if err != nil {
		return 0, err
	}
	var n int64
	for _, s := range segs {
		if s.End.Load() <= from || s.Base >= to {
			continue
		}
		lo, hi := int64(0), s.Size.Load()
		if from > s.Base || to < s.End.Load() {
			h, err := l.store.files.Open(s)
			if err != nil {
				return 0, err
			}
			if from > s.Base {
				lo, err = h.PositionOf(from)
			}
			if to < s.End.Load() && err == nil {
				hi, err = h.PositionOf(to)
			}
			l.store.files.Release(h)
			if err != nil {
				return 0, err
			}
		}
		n += max(0, hi-lo)
	}
	carried := false // the size of carried batches is only known for all together
	l.eachView(from, func(e *entry) bool {
		if e.base < to {
			n += e.size()
			carried = carried || e.carried()
		}
		return e.base < to
	})
	if carried {
		l.mu.Lock()
		n += l.carriedBytes
		l.mu.Unlock()
	}
	return n, nil
}
