package mirrorsim

import (
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
)

// This file checks what is committed here, and that everything ends.

// partLedger is what the checker knows of a partition here.
type partLedger struct {
	createdMs    int64
	committed    []*entry
	visible      map[*record]bool // to read_committed, once no earlier transaction is open
	uncleanEpoch int32
	skippedTo    int64 // the highest log start that a copier has set; status counts what is below
	position     int64 // the highest offset that a round has stored for the application
	acknowledged []acknowledgement
}

type acknowledgement struct {
	record *record
	epoch  int32
}

func (l *partLedger) committedEnd() int64 {
	if len(l.committed) == 0 {
		return 0
	}
	return l.committed[len(l.committed)-1].end
}

// discardCommitted forgets what an unclean election may lose. The next leaders commit again what they have.
func (l *partLedger) discardCommitted(epoch int32) {
	l.committed, l.uncleanEpoch = nil, epoch
	clear(l.visible)
}

func nameOf(t *metadata.Topic, partition int) round.Name {
	return round.Name{Topic: t.Name, Index: int32(partition)}
}

func (w *world) checkLeader(d *leadership) {
	p := d.part
	if d.phase == core.Reopening && p.uncleanEpoch == 0 {
		w.failf("%v does not fit its cut-over, although all elections were clean", d)
	}
	if d.phase == core.Writable {
		w.checkCutOver(d)
	}
	if n := len(p.committed); d.current() && n > 0 && (n > len(d.entries) || !d.entries[n-1].equals(p.committed[n-1])) {
		w.failf("%v leads without %v, which was committed", d, &p.committed[n-1].batch)
	}
}

// checkCommitted takes a leader's high watermark.
func (w *world) checkCommitted(d *leadership) {
	p, n := d.part, d.below(d.hw)
	if d.epoch < p.uncleanEpoch {
		return
	}
	if i := min(n, len(p.committed)) - 1; i >= 0 && !d.entries[i].equals(p.committed[i]) {
		w.failf("%v commits %v instead of %v", d, &d.entries[i].batch, &p.committed[i].batch)
	}
	for i := len(p.committed); i < n; i++ {
		e := d.entries[i]
		p.committed = append(p.committed, e)
		records := e.records
		if e.kind == commit {
			records = d.recordsEndedBy(i, e)
		} else if e.transactional {
			continue
		}
		for _, r := range records {
			p.visible[r] = true
		}
	}
}

// checkMetadata checks a proposal that has been committed.
func (w *world) checkMetadata(before *metadata.Image, events []metadata.Event) {
	switch e := events[0].(type) {
	case *metadata.ACLsChanged:
		if !e.MirrorID.IsZero() {
			w.checkACLs(before, events)
		}
	case *metadata.MirrorTopicChanged:
		w.ledger.closed = w.ledger.closed || e.State == metadata.MirrorClosing
	}
}

// unsettled says in what the mirror does not follow its source yet, or returns "".
func (w *world) unsettled() string {
	for _, from := range w.source.topics {
		t := w.image.ClientTopic(from.name)
		switch {
		case t == nil && (from.deleted || w.awaitsProtection(from.name)), t != nil && !t.AwaitsCutOver():
			continue
		case t == nil || len(t.Partitions) != len(from.logs) || t.Mirror.SourceID != from.id || from.deleted:
			return "topic " + from.name
		case w.settingsDiffer(from):
			return "the settings of " + from.name
		}
		for _, l := range from.logs {
			if what := w.lagging(l); what != "" {
				return fmt.Sprintf("%s of %v", what, l.name)
			}
		}
	}
	want := slices.Concat(w.wantedACLs(w.source.acls), w.ledger.ownACLs)
	if !w.ledger.closed && (slices.ContainsFunc(want, func(a metadata.ACL) bool { return !w.image.HasACL(a) }) ||
		slices.ContainsFunc(aclsOf(w.image), func(a metadata.ACL) bool {
			return !slices.Contains(want, a) && !slices.Contains(w.source.acls, a) // a later lock-out can keep an earlier one in place
		})) {
		return "the ACLs"
	}
	return ""
}

// awaitsProtection reports whether a new topic of the source is rightly not created: after a cut-over, a DENY on it may be held (X18).
func (w *world) awaitsProtection(topic string) bool {
	return w.ledger.closed && slices.ContainsFunc(w.source.acls, func(a metadata.ACL) bool {
		return a.Permission == metadata.PermissionDeny && a.Matches(topic) && !w.image.HasACL(a) && !w.image.HasACL(reconcile.On(topic, a))
	})
}

// lagging says what a partition lacks of the source's, or returns "".
func (w *world) lagging(from *sourceLog) string {
	p := w.part(from.name)
	d := p.leader()
	switch {
	case d == nil || d.hw != from.end || !d.copies:
		return "the records"
	case w.source.rewritten[from.name.Topic]:
		return ""
	case d.start < from.start:
		return "the log start"
	case !d.readersReachEnd():
		return "readers to reach the end"
	}
	for id, g := range w.source.groups {
		here := w.coordinator.groups[id]
		got, stored := here.offsets[p.id]
		if want, exists := g.offsets[from.name]; !here.moved && (stored != exists || got.offset != want) {
			return "the offsets"
		}
	}
	w.checkCaughtUp(d)
	return ""
}

// readersReachEnd reports whether a read_committed consumer gets to the log end. It needs a batch that ends there (K3).
func (l *localLog) readersReachEnd() bool {
	return l.stableOffset() == l.End() && (l.start == l.End() || l.entries[len(l.entries)-1].kind != gap)
}

// closed returns the partitions whose cut-over has begun. A topic that the mirror has created since then stays a copy.
func (w *world) closed() []*part {
	return slices.DeleteFunc(slices.Clone(w.parts), func(p *part) bool {
		return p.head() == nil || w.image.ClientTopicByID(p.id.Topic).AwaitsCutOver()
	})
}

func (w *world) notWritable() string {
	for _, p := range w.closed() {
		if d := p.leader(); d == nil || d.phase != core.Writable || len(d.isr) < nodes {
			return fmt.Sprintf("the cut-over of %v", p.name)
		}
	}
	return ""
}

func (w *world) notReplicated() string {
	for _, p := range w.closed() {
		d := p.leader()
		for _, l := range p.logs {
			if d == nil || d.hw < d.End() || l.verified < len(d.entries) && l != d.localLog {
				return fmt.Sprint("the replication to ", l)
			}
		}
	}
	return ""
}

// checkCutOver checks the copied part of a log when its partition has become writable (X14, X15).
func (w *world) checkCutOver(d *leadership) {
	offset, n := d.mirror.CutOver.Offset, d.below(d.mirror.CutOver.Offset)
	if i := slices.IndexFunc(d.entries[n:], func(e *entry) bool { return !e.client }); i >= 0 {
		w.failf("%v has %v above its cut-over offset %d", d, &d.entries[n+i].batch, offset)
	}
	if open := d.openAfter(n); len(open) > 0 {
		w.failf("%v is writable, but the source's transaction at offset %d is open", d, open[0].FirstOffset)
	}
	if n > 0 && d.entries[n-1].kind == gap && offset > d.start && d.part.uncleanEpoch == 0 && d.part.skippedTo < offset {
		w.failf("%v is cut over after a gap, so readers do not reach offset %d", d, offset)
	}
}

func (w *world) checkEnd() {
	for _, p := range w.closed() {
		d := p.leader()
		for _, l := range p.logs {
			if len(l.entries) < len(d.entries) || !slices.EqualFunc(l.entries[:len(d.entries)], d.entries, (*entry).equals) {
				w.failf("%v differs from its leader", l)
			}
		}
		for _, a := range p.acknowledged {
			if a.epoch >= p.uncleanEpoch && !p.visible[a.record] {
				w.failf("%v has lost a write that it acknowledged at offset %d", p.name, a.record.offset)
			}
		}
		if len(p.acknowledged) == 0 {
			w.failf("%v acknowledges no write", p.name)
		}
	}
	for _, promoted := range w.ledger.promoted {
		w.checkPromotedOffsets(promoted)
	}
	w.checkApplication()
}
