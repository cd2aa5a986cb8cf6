package copier

import (
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// maxEnds limits the ends of the source that wait to be committed here.
const maxEnds = 32

// sample is an offset at a time.
type sample struct{ offset, ms int64 }

// behind is what a copier remembers to tell how far behind it is, and what it may therefore have missed (X8).
type behind struct {
	ends []sample // ends of the source that are not committed here, in rising order
	// Local ends, with the time of a fetch: what lies above was on the source at that time or later. The last is the current response's.
	fetches [3]sample
}

// observe remembers the source's end, unless a lagging high watermark has lowered it. When too many are waiting, the one that is closest to its
// neighbours makes room.
func (b *behind) observe(end, ms int64) {
	n := len(b.ends)
	if n > 0 && end <= b.ends[n-1].offset {
		if end == b.ends[n-1].offset {
			b.ends[n-1].ms = ms
		}
		return
	}
	if b.ends = append(b.ends, sample{end, ms}); n < maxEnds {
		return
	}
	closest := 1
	for i := 2; i < n; i++ {
		if b.ends[i+1].ms-b.ends[i-1].ms < b.ends[closest+1].ms-b.ends[closest-1].ms {
			closest = i
		}
	}
	b.ends = slices.Delete(b.ends, closest, closest+1)
}

// committed takes the ends of the source that the local high watermark has reached.
func (c *Copier) committed(hw int64) {
	b := &c.behind
	n := 0
	for n < len(b.ends) && b.ends[n].offset <= hw {
		n++
	}
	if n == 0 {
		return
	}
	ms := b.ends[n-1].ms
	b.ends = slices.Delete(b.ends, 0, n)
	c.status.CaughtUpMs, c.status.SinceMs, c.status.FirstCopy = ms, max(c.status.SinceMs, ms), false
}

// fetching notes that a response is about to be appended at end.
func (c *Copier) fetching(end, sentMs int64) {
	if end == 0 { // the first fetch
		c.status.SinceMs = max(c.status.SinceMs, sentMs)
	}
	f := &c.behind.fetches
	if f[2] = (sample{end, sentMs}); f[1] == (sample{}) || sentMs-f[1].ms > c.cfg.DeleteRetentionMs/2 {
		f[0], f[1] = f[1], f[2]
	}
}

// mayMiss reports whether copying continues although records are missing from an offset on. Otherwise it halts (X8).
// The local cleanup policy does not matter: the source's may have changed during a pause or an outage.
func (c *Copier) mayMiss(offset, nowMs int64) bool {
	if nowMs-c.status.SinceMs <= c.cfg.DeleteRetentionMs {
		return true
	}
	open := c.log.Open()
	switch {
	case len(open) > 0 && open[0].FirstOffset < c.recentlyFetched(nowMs):
		c.stop(metadata.HaltMarker, offset, "the source has compacted records at offset %d while the copy was more than delete.retention.ms behind, "+
			"and the marker of the transaction at offset %d may be among them", offset, open[0].FirstOffset)
	case !c.cfg.Forced:
		c.stop(metadata.HaltTombstones, offset, "the source has compacted records at offset %d while the copy was more than delete.retention.ms behind, "+
			"so deleted keys may remain here", offset)
	}
	return c.halt == nil
}

// recentlyFetched returns an offset from which on all batches were on the source within delete.retention.ms, or are from the current response.
// The source keeps the marker of a transaction for that long after its last record has gone, so none of theirs can be missing.
func (c *Copier) recentlyFetched(nowMs int64) int64 {
	f := &c.behind.fetches
	for _, s := range f[:2] {
		if s != (sample{}) && nowMs-s.ms <= c.cfg.DeleteRetentionMs {
			return s.offset
		}
	}
	return f[2].offset
}
