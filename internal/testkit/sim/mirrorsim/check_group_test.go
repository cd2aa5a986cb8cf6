package mirrorsim

import (
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
)

// This file checks offsets, promotions, and what the application finds after a cut-over.

// ledger is what the checker knows of the mirror.
type ledger struct {
	firstACLs, listed []metadata.ACL // the source's, when the mirror was created and in the pass that is being applied
	ownACLs           []metadata.ACL
	settingsUnread    map[string]bool // in the latest pass
	closed, recopied  bool            // some topic
	promoted          []promoted
}

func (l *ledger) noteSettings(topic string, read bool) {
	if l.settingsUnread == nil {
		l.settingsUnread = map[string]bool{}
	}
	l.settingsUnread[topic] = !read
}

// check is how the source was when an attempt to promote last looked at it.
type check struct {
	beganMs, atMs int64 // the attempt, and its last look
	groups        []round.Group
	logs          []logState
}

type logState struct {
	name          round.Name
	end           int64
	quietMs, open int64 // for how long it had not changed; the first offset of an open transaction, or -1
}

type promoted struct {
	check
	topic *metadata.Topic
}

func (s *source) logStates() (states []logState) {
	for _, l := range s.logs() {
		state := logState{l.name, l.end, s.w.now - l.changedMs, -1}
		for _, first := range l.open {
			if first >= l.start && !s.w.beforeStart(l.history[slices.IndexFunc(l.history, func(r *record) bool { return r.offset >= first })]) {
				state.open = max(state.open, first)
			}
		}
		states = append(states, state)
	}
	return states
}

// checkReplaced is called before a round changes or deletes an offset (X10).
func (w *world) checkReplaced(group string, id copied.Partition, by copied.Round) {
	g, name := w.coordinator.groups[group], w.partsByID[id].name
	switch old, exists := g.offsets[id]; {
	case g.members:
		w.failf("a round changes the offset of %s in %v, which has members here", group, name)
	case exists && old.tag == nil, g.pending != nil && g.pending.id == id:
		w.failf("a round overwrites the offset that %s has committed here in %v", group, name)
	case exists && (by.Term < old.tag.Round.Term || by.Term == old.tag.Round.Term && by.Sequence < old.tag.Round.Sequence):
		w.failf("round %v overwrites the offset of %s in %v, which is from round %v", by, group, name, old.tag.Round)
	}
}

func (w *world) checkStored(group string, o copied.Offset, awaited map[round.Name]*part) {
	p := w.partsByID[o.Partition]
	if o.Offset > p.committedEnd() && p.uncleanEpoch == 0 {
		w.failf("%s gets offset %d in %v, which is committed up to %d", group, o.Offset, p.name, p.committedEnd())
	}
	if group == application {
		p.position = max(p.position, o.Offset)
		w.checkPassed(p, o.Offset, awaited, "the application's offset")
	}
}

// checkStart is called before a round moves a log start. The application must not find its offset below it (X5).
func (w *world) checkStart(p *part, start int64, awaited map[round.Name]*part) {
	w.checkPassed(p, start, awaited, "the log start")
	if p.name.Topic == inTopic && w.tracksApplication() && start > max(p.position, p.skippedTo) {
		w.failf("the log start of %v moves to %d, but the application has offset %d here", p.name, start, p.position)
	}
}

// tracksApplication reports whether nothing has happened that costs the application records by itself.
func (w *world) tracksApplication() bool {
	return !w.source.rewritten[inTopic] && !w.source.rewritten[outTopic] &&
		!slices.ContainsFunc(w.parts, func(p *part) bool { return p.uncleanEpoch > 0 && (p.name.Topic == inTopic || p.name.Topic == outTopic) })
}

// delivered reports whether the readers of a partition get an output, or have no claim to it.
func (w *world) delivered(output *record, in *part) bool {
	return in != nil && in.visible[output] || output.offset < output.in.log.start || w.beforeStart(output)
}

// checkPassed is called before a round makes the application pass its input below an offset. If the source were lost now, that input would be
// skipped, so its output must be committed here. X10 excepts the partitions that the round has not waited for.
func (w *world) checkPassed(p *part, offset int64, awaited map[round.Name]*part, what string) {
	if p.name.Topic != inTopic || !w.tracksApplication() {
		return
	}
	for _, r := range w.source.log(p.name).history {
		if r.offset >= offset || !r.committed() || r.offset < p.skippedTo {
			continue
		}
		if r.output == nil {
			w.failf("%s moves to %d in %v, but the application has not read record %d", what, offset, p.name, r.offset)
			return
		}
		out := r.output.in.log.name
		if awaited[out] == nil {
			r.excused = true
		} else if !w.delivered(r.output, awaited[out]) {
			w.failf("%s moves to %d in %v, but the output for record %d, at %d in %v, is not committed here", what, offset, p.name, r.offset, r.output.offset, out)
		}
	}
}

// checkPromotion is called after step 1 of a promotion (X12).
func (w *world) checkPromotion(t *metadata.Topic, c check) {
	if w.source.rewritten[t.Name] {
		return
	}
	for _, l := range c.logs {
		switch p := w.part(l.name); {
		case l.name.Topic != t.Name:
		case p == nil:
			w.failf("%s is promoted without %v", t.Name, l.name)
		case p.committedEnd() < l.end && p.uncleanEpoch == 0:
			w.failf("%v is promoted at offset %d, but ended at %d on the source", l.name, p.committedEnd(), l.end)
		case l.open >= 0:
			w.failf("%v is promoted while the transaction at offset %d is open", l.name, l.open)
		case l.quietMs < quietMs:
			w.failf("%v is promoted although it has changed %d ms before the last check", l.name, l.quietMs)
		}
	}
	if from := w.source.topic(t.Name); from.settingsMs < c.beganMs && !w.ledger.settingsUnread[t.Name] && w.settingsDiffer(from) {
		w.failf("%s is promoted without the source's settings", t.Name)
	}
	w.ledger.promoted = append(w.ledger.promoted, promoted{c, t})
	w.checkPromotedOffsets(promoted{c, t})
}

// checkPromotedOffsets demands the offsets of the last check, for the groups that have not moved early.
func (w *world) checkPromotedOffsets(p promoted) {
	for _, g := range p.groups {
		here := w.coordinator.groups[g.ID]
		for i := range p.topic.Partitions {
			want := round.Offset{Name: nameOf(p.topic, i), Offset: -1}
			if k := slices.IndexFunc(g.Offsets, func(o round.Offset) bool { return o.Name == want.Name }); k >= 0 {
				want = g.Offsets[k]
			}
			got, stored := here.offsets[copied.Partition{Topic: p.topic.ID, Index: int32(i)}]
			if !stored {
				got.offset = -1
			}
			if g.Err != nil || want.Unstable || got.offset != want.Offset && !here.moved {
				w.failf("after the promotion %s has offset %d in %v; on the source it had %d (unstable: %v, error: %v)", g.ID, got.offset, want.Name, want.Offset,
					want.Unstable, g.Err)
			}
		}
	}
}

// exactlyOnce reports whether both topics of the application were promoted after it had stopped, with all their partitions.
func (w *world) exactlyOnce() bool {
	n := 0
	for _, p := range w.ledger.promoted {
		if name := p.topic.Name; (name == inTopic || name == outTopic) && w.source.transformedMs < p.atMs {
			n++
		}
	}
	return n == 2
}

// checkApplication looks at where the application would continue here. After a failover it may repeat output, but skips no input (X13).
func (w *world) checkApplication() {
	exact := w.exactlyOnce()
	if !w.tracksApplication() || !exact && w.ledger.recopied { // a topic that is copied again lacks output again
		return
	}
	if exact {
		w.note("application continues exactly once")
	}
	for _, p := range w.closed() {
		if p.name.Topic != inTopic {
			continue
		}
		position := max(w.coordinator.groups[application].offsets[p.id].offset, p.leader().start)
		for _, r := range w.source.log(p.name).history {
			delivered := r.output != nil && w.delivered(r.output, w.part(r.output.in.log.name))
			switch {
			case !r.committed():
			case exact && r.offset >= position && r.output != nil:
				w.failf("the application continues at %d in %v, and repeats the output for record %d", position, p.name, r.offset)
			case r.offset < position && !delivered && (exact && r.output != nil || !r.excused && r.offset >= p.skippedTo):
				w.failf("the application continues at %d in %v, without the output for record %d", position, p.name, r.offset)
			}
		}
	}
}
