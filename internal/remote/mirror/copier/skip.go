package copier

import "github.com/chronik-io/chronik/internal/meta/metadata"

// This file handles a source whose start, or the mirror's --start-at, is above the local end (X5).

func (c *Copier) startsAtTime() bool { return c.cfg.StartAtMs > 0 && !c.cfg.Compacted }

// skip fills the offsets that are missing before a response from skipTo. It enters copying when the response can be appended, or when the copier
// is blocked.
func (c *Copier) skip(res *Response, nowMs int64) error {
	b, err := c.batch(res.Batches, true)
	if err != nil || c.halt != nil {
		return err
	}
	first, timestampMs := b.BaseOffset, b.MaxTimestamp
	switch {
	case b.Bytes != nil && first < res.HighWatermark:
	case len(res.Batches) == 0 && res.HighWatermark == c.skipTo && c.skipTo <= maxOffset: // the source is empty from there on
		first, timestampMs = c.skipTo, nowMs
	default:
		return nil
	}
	end, open := c.log.End(), c.log.Open()
	if !c.startFound && !c.mayLose(end, min(first, c.skipTo)) {
		c.notBefore = nowMs + blockedMs
		return nil
	}
	c.status.Blocked = first > end && int64(len(open)) > first-end
	switch {
	case c.status.Blocked:
		c.notBefore = nowMs + blockedMs
	case first > end:
		c.nextStart, c.startAfter = c.skipTo, max(c.skipTo, first)
		// The real markers may be among the missing offsets.
		if err = appendAborts(c.log, open, timestampMs); err == nil {
			err = c.fill(first, false, 0)
		}
		if !c.startFound {
			c.status.Skipped += max(min(c.log.End(), c.skipTo)-end, 0)
		}
		if err != nil {
			return err
		}
		c.status.SinceMs = max(c.status.SinceMs, res.SentMs) // all that was copied before is about to be deleted
	case end == 0: // the start is inside the very first batch
		c.nextStart, c.startAfter = c.skipTo, c.skipTo
	}
	c.enter(copying)
	return nil
}

// SetStoredLoss takes the partition's loss in the metadata. From the first call on, the copier skips no loss until that is a finding there.
func (c *Copier) SetStoredLoss(l metadata.MirrorLoss) {
	if c.stored = &l; l.Offsets > c.status.Lost {
		c.status.Lost, c.status.LostEnd = l.Offsets, max(c.status.LostEnd, l.End)
	}
}

// mayLose counts the losses among the offsets that are about to be skipped, and reports whether that may happen now (X23).
func (c *Copier) mayLose(from, to int64) bool {
	if from = max(from, c.status.LostEnd); c.cfg.CountsLosses && to > from {
		c.status.Lost, c.status.LostEnd = c.status.Lost+to-from, to
	}
	return c.stored == nil || c.stored.Open() > 0 || c.status.Lost <= c.stored.Offsets
}

// dropLeadingGap finishes the work of an earlier leader that had filled the beginning of the log, but not yet moved its start. Otherwise a
// log with nothing but a gap would keep its readers from reaching the end.
func (c *Copier) dropLeadingGap(sourceStart int64) {
	to := c.leadingGap
	if !c.startsAtTime() || c.log.Start() > 0 {
		to = min(to, sourceStart)
	}
	if to > c.nextStart {
		c.nextStart, c.startAfter = to, max(to, c.startAfter)
	}
}
