package partition

import (
	"math"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

// segmentStart is what decides where a segment ends.
type segmentStart struct {
	base     int64
	firstTs  int64 // max timestamp of the first batch; NoMaxTs if there is none
	openedMs int64
}

// readSegmentStart reads the first batch header of a segment.
func readSegmentStart(h *segment.Files) (segmentStart, error) {
	s := segmentStart{base: h.Seg.Base, firstTs: segment.NoMaxTs, openedMs: h.Seg.OpenedMs}
	err := h.ScanBy(recordbatch.HeaderSize, 0, h.Seg.Size.Load(), func(hdr *recordbatch.Header, _ int64) bool {
		s.firstTs = hdr.MaxTimestamp
		return false
	})
	return s, err
}

// endsBefore reports whether a batch is due to begin the next segment, instead of being stored at position in this one.
func (s *segmentStart) endsBefore(e *entry, position int64, cfg *LogConfig, now func() time.Time) bool {
	if e.last()-s.base > math.MaxInt32 {
		return true
	}
	if position == 0 || e.gap() {
		return false
	}
	if cfg.Tiered && s.endsForLocalRetention(position, cfg, now) {
		return true
	}
	return position+e.size() > min(cfg.SegmentBytes, segment.MaxBytes) || cfg.SegmentMs > 0 && s.age(e, now) > cfg.SegmentMs
}

// age returns how much newer the batch is than the first one of the segment, in ms. If that batch has no timestamp, it
// returns how long the segment has been open.
func (s *segmentStart) age(e *entry, now func() time.Time) int64 {
	if s.firstTs >= 0 {
		return e.maxTs - s.firstTs
	}
	return now().UnixMilli() - s.openedMs
}

// endsForLocalRetention reports whether a segment of a tiered log has reached its share of the local retention. The age is that of the
// file, because timestamps may be far from the time of writing.
func (s *segmentStart) endsForLocalRetention(position int64, cfg *LogConfig, now func() time.Time) bool {
	if cfg.LocalRetentionBytes >= 0 && position >= max(cfg.LocalRetentionBytes/localShares, minLocalSegmentBytes) {
		return true
	}
	return cfg.LocalRetentionMs >= 0 && position >= minAgedSegmentBytes && now().UnixMilli()-s.openedMs > cfg.localShareMs()
}
