package storesim

import (
	"errors"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/tier/read"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
)

// partLedger is what the checker knows about a partition.
type partLedger struct {
	committed       int64 // the highest high watermark
	uncleans        int
	uncleanUntiered bool  // one of these elections was while the log was not tiered
	deletedTo       int64 // no leader may show clients a lower log start
	// droppedTo is the highest start to which DeleteRecords or retention have moved a leader's log while it was not tiered.
	droppedTo int64
	// freed are the batches that have left a disk because they were stored.
	freed []batch
	// untiered is set once tiering has ended, and uploads counts the manifests that this copy has sent before a claim.
	untiered bool
	uploads  int
}

// checkCommit checks the metadata after some events.
func (c *cluster) checkCommit(before *metadata.Image, events []metadata.Event, changed []metadata.HeadDelta) {
	fromLeader := false
	for _, e := range events {
		switch e := e.(type) {
		case *metadata.HeadsCommitted:
			fromLeader = true
		case *metadata.SetLeader:
			if p := c.partOf(e.TopicID); e.Unclean {
				c.w.note("unclean election")
				c.inexact = c.inexact || p.name == inTopic || p.name == outTopic
				if p.uncleans++; !p.headIn(before).IsTiered() {
					p.deletedTo, p.uncleanUntiered = 0, true
				}
			}
		case *metadata.BackupCommitted:
			c.checkBackup(&e.Backup)
		case *metadata.BackupRestoreEnded:
			if c.image.LastRestore().Whole() {
				c.checkRestored()
			} else {
				c.checkTopicRestored(before)
			}
		}
	}
	for _, h := range changed {
		if h.New != nil {
			c.partOf(h.Topic.ID).checkHead(h.Old, h.New, fromLeader)
		}
	}
}

// checkHead checks that a new head has its objects, and that they hold what the leader's log and the last head do.
func (p *part) checkHead(old, h *metadata.Head, fromLeader bool) {
	c, w := p.c, p.c.w
	p.untiered = p.untiered || old.IsTiered() && !h.Tiered
	now, err := w.load(p.folder, h)
	if err != nil && w.bucket.damaged() {
		w.recall(p.folder, h)
	}
	if err != nil && c.owns() && !w.bucket.damaged() {
		w.failf("the head of %s refers to a lost object: %v", p, err)
	}
	if old == nil {
		old = &metadata.Head{}
	}
	if h.Sequence < old.Sequence {
		w.failf("the sequence number of %s goes from %d to %d", p, old.Sequence, h.Sequence)
	}
	if err != nil || !fromLeader || h.Sequence == old.Sequence {
		return
	}
	w.noteIf(h.Spanning > 0, "transaction spans E")
	if was, is := w.known(old).chunks(), now.chunks(); len(was) > 1 && len(is) >= len(was) {
		w.noteIf(is[len(was)-2] == was[len(was)-2] && is[len(was)-1].end > old.End, "chunk merged")
	}
	w.noteIf(!old.Tiered && h.Tiered && h.LogStart > 0, "tiering begins")
	w.noteIf(old.Tiered && !h.Tiered, "tiering ends")
	_, s := p.in(c.image)
	r := p.replicas[s.Leader-1]
	if !old.Tiered {
		p.checkCopy(r, old, h, now)
		return
	}
	before := w.known(old)
	if before != nil {
		p.compare(span(now.batches, h.LogStart, old.End), span(before.batches, h.LogStart, min(old.End, h.End)), "its last head")
	}
	if r.start > max(old.End, h.LogStart) && p.uncleans > 0 { // a replica that has deleted more than the store knows of
		w.note("manifest continues after a gap")
		return
	}
	added := max(old.End, h.LogStart)
	expected := span(r.batches, added, h.End)
	if r.start > added && r.start <= p.droppedTo { // S3: the leader that began tiering had not learned of that deletion
		w.note("manifest continues after a deletion")
		kept := r.start
		if stored := from(now.batches, added); len(stored) > 0 { // a chunk may be older than the last move of the start
			kept = min(kept, stored[0].base)
		}
		expected = span(r.batches, kept, h.End)
	}
	p.compare(span(now.batches, added, h.End), expected, "its leader")
	p.checkOutcomes(now, r)
	if h.Tiered && before != nil {
		p.checkRetention(r, before, h)
	}
}

// compare checks that the store has the expected batches.
func (p *part) compare(stored, expected []batch, whose string) {
	expected = slices.DeleteFunc(slices.Clone(expected), func(b batch) bool { return b.kind == gap })
	for i := range max(len(stored), len(expected)) {
		if i >= len(stored) || i >= len(expected) || !stored[i].same(&expected[i]) {
			p.c.w.failf("the store has %v of %s, but %s has %v", first(stored, i), p, whose, first(expected, i))
			return
		}
	}
}

func first(batches []batch, i int) any {
	if i < len(batches) {
		return &batches[i]
	}
	return "nothing"
}

// checkCopy checks the head of a log that was not tiered.
func (p *part) checkCopy(r *replica, old, h *metadata.Head, now *content) {
	w, log := p.c.w, span(r.batches, h.LogStart, h.End)
	if p.uncleans == 0 && !p.c.backupWasOff && (h.End < old.End || h.LogStart > max(r.start, old.LogStart)) {
		w.failf("the head of %s gives up records that its log has: from %+v to %+v", p, old, h)
	}
	if p.name != tableTopic && p.name != tableTopic+"-1" && p.name != tableTopic+"-2" { // see restoreTopics
		p.compare(now.batches, log, "its leader")
		p.checkOutcomes(now, r)
		return
	}
	w.noteIf(len(now.batches) < len(log), "compacted log uploaded")
	for i := range now.batches {
		if b := &now.batches[i]; len(from(log, b.base)) == 0 || !b.same(&from(log, b.base)[0]) {
			w.failf("the store has %s of %s, which its leader never had", b, p)
		}
	}
	if stored, expected := table(now.batches), table(log); stored != expected {
		w.failf("the store has the table %v of %s instead of %v", stored, p, expected)
	}
}

// table returns the offset after the latest value of each key, or 0.
func table(batches []batch) (ends [5]int64) {
	for _, b := range batches {
		if ends[b.key] = b.end(); b.tombstone || b.kind == gap {
			ends[b.key] = 0
		}
	}
	return ends
}

// checkOutcomes checks that the store drops exactly the batches whose next marker is an ABORT. An unclean election may lose a marker, so
// that another one takes its place. Tiered logs get it back, but a second election may bring a replica that has the other one.
func (p *part) checkOutcomes(c *content, r *replica) {
	for i := range c.batches {
		b := &c.batches[i]
		if b.kind != transactional {
			continue
		}
		m, known := c.markerOf(i)
		if known && m == nil {
			m, known = markerOf(from(r.batches, c.end), b.producer), r.start <= c.end
		}
		if known && (m == nil || b.aborted != (m.kind == abort)) && !p.outcomesMayChange() {
			p.c.w.failf("the store says aborted=%t about %s of %s, but its marker is %v", b.aborted, b, p, m)
			return
		}
	}
}

func (p *part) outcomesMayChange() bool {
	return p.uncleans > 1 || p.uncleans == 1 && (p.untiered || p.uncleanUntiered)
}

// checkRetention checks that a head drops only what retention or DeleteRecords have asked for (S8).
func (p *part) checkRetention(r *replica, before *content, h *metadata.Head) {
	s := p.c.settings[p.folder.Topic]
	dropped := span(before.batches, before.start, h.LogStart)
	if len(dropped) == 0 {
		return
	}
	p.c.w.note("stored records expire")
	old := s.retentionMs >= 0 && dropped[len(dropped)-1].timeMs < p.c.w.now-s.retentionMs
	if left := h.Bytes + r.SizeFrom(h.End, 0); !old && (s.retentionBytes < 0 || left < s.retentionBytes) {
		p.c.w.failf("retention drops %s of %s, and leaves %d bytes", &dropped[len(dropped)-1], p, left)
	}
}

// checkNewLeader checks that a tiered log has what the store has, and does not end before it (S11).
func (d *leadership) checkNewLeader() {
	if !d.Tiered() {
		return
	}
	if d.current() && d.part.uncleans == 0 && d.end < d.part.committed {
		d.w.failf("%s leads with a log that ends at %d, but %d was committed", d.replica, d.end, d.part.committed)
	}
	if d.end < max(d.head.End, d.head.LogStart) {
		d.w.failf("%s leads with a log that ends at %d, but its head is %+v", d.replica, d.end, d.head)
	}
	if c := d.w.known(d.head); c != nil {
		start := max(d.start, c.start)
		d.part.compare(span(c.batches, start, c.end), span(d.batches, start, c.end), "its new leader")
		for i := range c.batches {
			if b := &c.batches[i]; c.unended(i) && d.start <= c.end && markerOf(from(d.batches, c.end), b.producer) == nil {
				d.owed[b.producer] = b
			}
		}
	}
}

// checkAppend checks that a producer whose stored transaction lacks its marker gets that marker before anything else (S11).
func (d *leadership) checkAppend(b *batch) {
	stored := d.owed[b.producer]
	if stored == nil || b.kind == gap {
		return
	}
	if delete(d.owed, b.producer); d.Tiered() && !d.part.untiered && stored.base >= d.head.LogStart && b.kind != outcome(!stored.aborted) {
		d.w.failf("%s appends %s, but lacks the marker for %s with aborted=%t", d.replica, b, stored, stored.aborted)
	}
}

// checkLogStart checks that deleted records do not return (S8).
func (d *leadership) checkLogStart() {
	p, start := d.part, d.logStart()
	if start < d.shownStart || d.current() && start < p.deletedTo {
		d.w.failf("%s shows the log start %d, after %d and the deletion below %d", d.replica, start, d.shownStart, p.deletedTo)
	}
	if d.shownStart = start; d.Tiered() && d.current() {
		p.deletedTo = start
	}
}

// checkStep fails for an error that no fault explains.
func (d *leadership) checkStep(err error) {
	if err != nil {
		d.w.tracef("%s cannot upload: %v", d.replica, err)
	}
	if errors.Is(err, upload.ErrConflict) && d.alive() {
		d.w.failf("%s: %v", d.replica, err)
	}
}

// checkRelease checks that records leave the disk only if every copy of the cluster that owns the prefix has them in its head (S7).
func (d *leadership) checkRelease(start int64) {
	w, p := d.w, d.part
	w.note("local records released")
	d.checkLastCopy(start)
	for _, c := range w.clusters {
		h := p.headIn(c.image)
		if c.id != p.c.id || !c.owns() || c == p.c && !d.current() || c != p.c && c.claimed {
			continue
		}
		if c.partOf(p.folder.Topic) == nil || h == nil || max(h.End, h.LogStart) < start {
			w.failf("%s deletes below %d, but %s owns the store and has the head %+v", d.replica, start, c, h)
		}
	}
	if c := w.known(d.head); c != nil && d.current() {
		p.freed = append(p.freed, span(c.batches, d.start, start)...)
	}
}

// checkFetch checks a read from the store, which began with the head before.
func (d *leadership) checkFetch(before *metadata.Head, want read.Want, got read.Records, err error) {
	w, c := d.w, d.w.known(before)
	var lost *read.LostError
	switch {
	case errors.Is(err, read.ErrDeleted) && want.From >= d.logStart():
		w.failf("%s answers that offset %d is out of range, but its log starts at %d: %v", d.replica, want.From, d.logStart(), err)
	case errors.As(err, &lost):
		w.note("read finds an object missing")
		if _, err := w.load(d.part.folder, d.head); err == nil && d.head.Manifest != before.Manifest && d.part.c.owns() {
			w.failf("%s raises an alarm about an object that its head does not need: %v", d.replica, lost)
		}
	case err == nil && c != nil:
		w.note("read from the store")
		batches := must(w.decode(got.Batches))
		filter(batches, got.Aborted)
		expected := from(c.batches, want.From)
		if len(batches) == 0 && len(expected) > 0 && expected[0].end() <= want.Limit {
			w.failf("%s returns nothing at offset %d", d.replica, want.From)
		}
		for i := range min(len(batches), len(expected)) {
			b, e := &batches[i], &expected[i]
			w.noteIf(b.aborted, "reader drops an aborted batch")
			if !b.same(e) || b.end() > want.Limit || want.Committed && b.aborted != e.aborted {
				w.failf("%s returns %s with aborted=%t instead of %s with %t, for %+v", d.replica, b, b.aborted, e, e.aborted, want)
			}
		}
	}
}

// checkProgress checks, after the faults and a backup, that it has all records and that readers get them.
func (c *cluster) checkProgress() {
	w := c.w
	b := w.savedBackup(c.id, catalog.IDOf(c.image.NewestCompleteBackup()))
	for _, p := range c.parts {
		d := p.leader()
		if t, _ := p.in(c.image); t == nil || t.InTrash() || b == nil {
			continue
		}
		if stored := b.contents[p.folder.Topic]; d.settings.policy.BackedUp {
			for _, last := range from(d.live(), max(stored.end, stored.start)) {
				if last.kind != gap && last.removedIn == 0 {
					w.failf("the last backup of %s ends at %d, and lacks %s", p, stored.end, &last)
				}
			}
		}
		for offset := d.logStart(); offset < d.start && offset >= d.logStart() && w.failure == ""; {
			next, err := d.fetch(offset, true)
			if next == offset && !errors.Is(err, read.ErrDeleted) {
				w.failf("a reader of %s hangs at offset %d: %v", p, offset, err)
			}
			offset = next
		}
	}
}
