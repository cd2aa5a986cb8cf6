package storesim

import (
	"strconv"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
)

// checkFailedRestore checks that only the partition with a lost chunk has failed.
func (c *cluster) checkFailedRestore() {
	r := c.source
	if failure := c.image.Restore().Failure; failure != "" {
		c.w.failf("the restore of backup %s fails: %s", r.backup.id, failure)
	}
	for _, p := range c.parts {
		if _, s := p.in(c.image); s.Restore.Failure != "" && !r.lacks(p) {
			c.w.failf("the restore of %s fails: %s", p, s.Restore.Failure)
		}
	}
	c.w.note("restore skips a lost chunk")
}

func (r *restoreOf) lacks(p *part) bool {
	return r.lost != nil && r.backup.topics[p.name].ID == r.lost.folder.Topic
}

// checkRestored checks a cluster at the end of its restore (S17).
func (c *cluster) checkRestored() {
	w, r := c.w, c.source
	if len(c.parts) != len(r.backup.topics) {
		w.failf("%s has %d topics instead of %d", c, len(c.parts), len(r.backup.topics))
		return
	}
	for _, p := range c.parts {
		topic := r.backup.topics[p.name]
		saved := *r.backup.contents[topic.ID]
		offset := min(r.backup.offset, max(saved.start, saved.end))
		if r.lacks(p) {
			saved.start, saved.batches, offset = r.lostTo, from(saved.batches, r.lostTo), max(offset, r.lostTo)
		}
		p.checkRestoredLog(r, &saved)
		p.checkRestoredSettings(topic)
		if p.name == inTopic && c.offset != offset {
			w.failf("the application has the offset %d instead of %d in %s", c.offset, offset, c)
		}
	}
}

// checkRestoredLog checks that any replica that may lead has the records of the backup, and markers for all their transactions.
func (p *part) checkRestoredLog(source *restoreOf, saved *content) {
	w := p.c.w
	_, s := p.in(p.c.image)
	h := p.headIn(p.c.image)
	stored, err := w.load(p.folder, h)
	if err != nil {
		w.failf("the head of %s refers to a lost object: %v", p, err)
		return
	}
	p.compare(stored.batches, saved.batches, "the backup")
	contradicts := source.mayContradict(p) // also about transactions that have ended within the backup
	for _, id := range s.ISR {
		r, start := p.replicas[id-1], p.replicas[id-1].start
		if h.IsTiered() {
			start = h.LogStart
		} else {
			p.compare(saved.batches, span(r.batches, saved.start, saved.end), "the restored log")
		}
		if end := max(saved.start, saved.end); start != saved.start || r.end < end && !h.IsTiered() || len(r.OpenTransactions()) > 0 {
			w.failf("%s has offsets %d to %d and the open transactions %v, but the backup %d to %d", r, start, r.end, r.OpenTransactions(), saved.start, end)
		}
		for i := range saved.batches {
			b := &saved.batches[i]
			if !saved.unended(i) || contradicts {
				continue
			}
			w.note("restore appends a marker")
			if m := markerOf(from(r.batches, saved.end), b.producer); m == nil || b.aborted != (m.kind == abort) {
				w.failf("the backup says aborted=%t about %s, but its marker in %s is %v", b.aborted, b, r, m)
			}
		}
	}
}

// mayContradict reports whether the outcome of a transaction may have changed in the old cluster.
func (r *restoreOf) mayContradict(p *part) bool {
	for _, c := range r.from.w.clusters {
		if q := c.partOf(r.backup.topics[p.name].ID); q != nil && q.outcomesMayChange() {
			p.uncleans = 2
			return true
		}
	}
	return false
}

// checkRestoredSettings checks that retention deletes nothing that it would have kept when the backup was taken, and that clients of the
// old cluster cannot be taken for current ones.
func (p *part) checkRestoredSettings(old *catalog.Topic) {
	c, w := p.c, p.c.w
	s, takenMs := c.settings[p.folder.Topic], c.source.backup.takenMs
	retentionMs := must(strconv.ParseInt(old.Settings[config.RetentionMs], 10, 64))
	if before := s.expiredBefore(s.retentionMs, w.now); before > 0 && (retentionMs < 0 || before > takenMs-retentionMs) {
		w.failf("%s would delete records before %d, but the backup of %d has a retention of %d", p, before, takenMs, retentionMs)
	}
	_, now := p.in(c.image)
	if _, then := c.source.from.image.Partition(old.ID, 0); then != nil && now.Restore.FirstEpoch <= then.LeaderEpoch {
		w.failf("%s begins with the leader epoch %d, which the old cluster has used", p, now.Restore.FirstEpoch)
	}
	if next := c.image.NextProducerID(); next <= c.source.from.image.NextProducerID()%metadata.RestoreProducerGap {
		w.failf("%s gives producers ids from %d on", c, next)
	}
}
