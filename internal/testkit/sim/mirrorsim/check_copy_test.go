package mirrorsim

import (
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/copier"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// This file checks what leaders append, and why they halt.

// identify returns the entry for a batch from a copier. It must have the bytes that the source had (X2), or be the rest of a batch whose first
// offsets the log has already.
func (w *world) identify(d *leadership, b recordbatch.Batch) *entry {
	if from := w.source.served[string(b.Bytes[positionMagic:])]; from != nil {
		if from.log.name != d.part.name || from.base != b.BaseOffset || from.kind != data && !from.kind.marker() {
			w.failf("%v appends %v of %v at offset %d", d, &from.batch, from.log.name, b.BaseOffset)
		}
		return &entry{batch: from.batch, origin: from}
	}
	e := &entry{batch: batch{base: b.BaseOffset, end: b.LastOffset() + 1, producer: b.ProducerID, transactional: b.Transactional(), bytes: slices.Clone(b.Bytes)}}
	if _, err := recordbatch.VerifyCRC(b.Bytes); err != nil || b.Control() || b.Count == 0 {
		w.failf("%v appends a batch at offset %d that is damaged, or that no client can read", d, b.BaseOffset)
		return e
	}
	w.note("rest of a batch appended")
	for read, err := range recordbatch.Records(b.Bytes, 0) {
		r := w.recordOf(must(read, err).Key)
		if r.offset != read.Offset || r.timestampMs != read.Timestamp || r.tombstone != (read.Value == nil) || r.in.log.name != d.part.name ||
			r.in.base >= e.base || r.in.producer != e.producer || r.in.transactional != e.transactional {
			w.failf("%v appends %v, which is not the rest of %v", d, &e.batch, &r.in.batch)
		}
		e.records = append(e.records, r)
	}
	e.origin = w.source.served[string(e.records[0].in.bytes[positionMagic:])]
	return e
}

func (w *world) checkAppend(d *leadership, e *entry) {
	if e.origin != nil {
		w.checkSameLog(d, e.origin)
	}
	if w.source.rewritten[d.part.name.Topic] && !e.client { // the source itself has lost records and markers
		return
	}
	if e.origin == nil && d.phase == core.Copying {
		w.checkPassedOver(d, e)
	}
	if !e.kind.marker() {
		return
	}
	for _, r := range d.recordsEndedBy(len(d.entries), e) {
		switch {
		case e.kind == commit && (!r.committed() || e.client && r.in != nil):
			w.failf("%v: %v exposes record %d, which the source has not committed", d, &e.batch, r.offset)
		case e.origin != nil && e.kind == abort && r.committed():
			w.failf("%v: %v hides record %d, which the source has committed", d, &e.batch, r.offset)
		}
	}
}

// recordsEndedBy returns the records of the transaction that a marker ends, which follows n entries.
func (l *localLog) recordsEndedBy(n int, marker *entry) (records []*record) {
	for _, t := range l.openAfter(n) {
		for i := n - 1; t.ProducerID == marker.producer && i >= 0 && l.entries[i].base >= t.FirstOffset; i-- {
			if e := l.entries[i]; e.producer == marker.producer && e.transactional {
				records = append(records, e.records...)
			}
		}
	}
	return records
}

// checkSameLog demands that nothing follows a batch that the source had lost by then, unless status says "unverified" (X7).
func (w *world) checkSameLog(d *leadership, next *sourceBatch) {
	for _, e := range slices.Backward(d.entries) {
		if e.origin == nil {
			continue
		}
		if e.origin.lostIn > 0 && e.origin.lostIn <= next.bornIn {
			if w.note("copy continues unverified"); !d.copy.Status().Unverified {
				w.failf("%v appends %v after %v, which the source has lost", d, &next.batch, &e.batch)
			}
		}
		return
	}
}

// beforeStart reports whether --start-at leaves out a record.
func (w *world) beforeStart(r *record) bool {
	return r.timestampMs < w.startAtMs && r.in.log.name.Topic != tableTopic
}

// checkPassedOver demands that the source has no record at offsets that are filled with something else (X3, X4, X5).
func (w *world) checkPassedOver(d *leadership, e *entry) {
	from := w.source.log(d.part.name)
	for _, r := range from.history {
		switch {
		case r.offset < e.base || r.offset >= e.end || r.cleaned || w.beforeStart(r):
		case r.offset >= from.start:
			w.failf("%v appends %v where the source has record %d", d, &e.batch, r.offset)
		case w.startAtMs == 0 && d.copy != nil:
			d.copy.deleted++
		}
	}
}

// checkSkippedStart checks a log start that a copier sets (X5).
func (w *world) checkSkippedStart(d *leadership, start int64) {
	d.part.skippedTo = max(d.part.skippedTo, start)
	from := w.source.log(d.part.name)
	for _, r := range from.history {
		if r.offset >= from.start && r.offset < start && !r.cleaned && !w.beforeStart(r) && !w.source.rewritten[d.part.name.Topic] {
			w.failf("%v moves its start to %d, but the source has record %d", d, start, r.offset)
		}
	}
}

func (w *world) checkFetched(c *copying, r copier.Request, res *copier.Response) {
	d := c.d
	if skipped := c.Status().Skipped; skipped < c.deleted {
		w.failf("%v has skipped %d records, but status counts %d", d, c.deleted, skipped)
	}
	if d.hw >= c.sourceEnd {
		c.caughtUpMs = max(c.caughtUpMs, c.sourceEndMs)
	}
	if !res.OutOfRange && res.HighWatermark > c.sourceEnd {
		if c.sourceEnd, c.sourceEndMs = res.HighWatermark, 0; r.Offset < d.End() && d.End() == c.sourceEnd && len(res.Batches) > 0 {
			c.sourceEndMs = res.SentMs
		}
	}
	if d.current() && d.hw == d.End() {
		w.checkCaughtUp(d)
	}
}

// checkCaughtUp compares a partition with the source's if it has committed all of that.
func (w *world) checkCaughtUp(d *leadership) {
	p, from := d.part, w.source.log(d.part.name)
	if w.source.rewritten[p.name.Topic] || d.End() != from.end || len(p.committed) != len(d.entries) {
		return
	}
	// A log that has nothing but the gap for --start-at, or for what the source has deleted, is about to move its start.
	if n := len(d.entries); from.start < from.end && d.entries[n-1].kind == gap && (n > 1 || w.startAtMs == 0) {
		w.failf("%v ends in a gap, so readers do not reach offset %d", d, from.end)
	}
	for _, t := range d.Open() {
		if _, open := from.open[t.ProducerID]; !open {
			w.failf("%v has missed the end of the transaction at offset %d", d, t.FirstOffset)
		}
	}
	if p.name.Topic != tableTopic || len(from.open) > 0 {
		return
	}
	theirs, ours := make([]*record, w.keys), make([]*record, w.keys)
	for _, r := range from.history {
		if r.offset >= max(from.start, d.start) && r.committed() {
			if theirs[r.key] = r; p.visible[r] {
				ours[r.key] = r
			}
		}
	}
	for key, want := range theirs {
		switch got := ours[key]; {
		case got == want, want.tombstone && (got == nil || got.tombstone):
		case !want.tombstone:
			w.failf("%v lacks record %d, the latest of its key", d, want.offset)
		case !p.head().Mirror.Forced:
			w.failf("%v keeps record %d, whose key the source has deleted at offset %d", d, got.offset, want.offset)
		}
	}
}

// checkHalt demands a cause (X8).
func (w *world) checkHalt(c *copying, h *copier.Halt) {
	p, from := c.d.part, w.source.log(c.d.part.name)
	rewritten := w.source.rewritten[p.name.Topic]
	var caused bool
	switch h.Code {
	case metadata.HaltDiffers, metadata.HaltShorter:
		caused = rewritten
	case metadata.HaltCorrupt:
		caused = c.damaged >= 3
	case metadata.HaltOldFormat, metadata.HaltTooLarge:
		caused = from.uncopyable || rewritten
	case metadata.HaltTombstones, metadata.HaltMarker:
		caused = p.name.Topic == tableTopic && (from.cleaned || w.controlPercent > 0 || rewritten) &&
			w.now-max(p.createdMs, c.caughtUpMs) > w.deleteRetentionMs && (h.Code == metadata.HaltMarker || !c.config.Forced)
	default:
		w.checkTopicHalt(p.name.Topic, c.config.TopicID, h.Code)
		return
	}
	if !caused {
		w.failf("%v halts without a cause: %s", c.d, h.Text)
	}
}

func (w *world) checkTopicHalt(name string, pinned uuid.UUID, code metadata.HaltCode) {
	t := w.source.topic(name)
	// Another topic may have had the name for a moment in that minute, between two requests.
	missing := t.deleted && slices.ContainsFunc(w.source.gone, func(d deletion) bool { return d.topic == pinned && w.now-d.ms >= 60_000 })
	if !(code == metadata.HaltRecreated && t.id != pinned || code == metadata.HaltMissing && missing) {
		w.failf("topic %s halts without a cause: %s", name, code)
	}
}
