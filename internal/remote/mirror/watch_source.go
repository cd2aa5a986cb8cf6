package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/shellword"
	"github.com/chronik-io/chronik/internal/uuid"
)

// guardTimeout bounds the question whether the source has topics that are about to be created automatically (X21).
const guardTimeout = 2 * time.Second

// movedTopic is what a watch knows of the source of a writable topic (X23).
type movedTopic struct {
	growth metadata.MirrorGrowth
	err    error     // of the last check
	since  time.Time // when the checks began to fail
}

// growthOf returns the growth of a topic: the last one seen, unless the metadata has more.
func (o *observations) growthOf(t *metadata.Topic) metadata.MirrorGrowth {
	g, stored := o.moved[t.ID].growth, t.Mirror.Growth
	if g.Offsets <= stored.Offsets {
		return stored
	}
	g.Accepted = stored.Accepted
	return g
}

// grown returns the growth of a topic that nobody has accepted, or none if that is unknown.
func (o *observations) grown(t *metadata.Topic) int64 {
	m, checked := o.moved[t.ID]
	if open := o.growthOf(t).Open(); open > 0 || checked && m.err == nil {
		return open
	}
	return none
}

// watchesGrowth reports whether the source should get no more records under a topic's name. The failover of a copy that was restored under
// another name moves no clients, and a topic from a backup may have no cut-over offsets.
func watchesGrowth(t *metadata.Topic) bool {
	_, _, ok := t.Partitions[0].CutOver()
	return ok && !t.ReadOnly() && (t.HasSourceName() || t.Mirror.Kind == metadata.CutOverPromote)
}

// checkGrowth reads the source's ends under the names of the writable topics (X23). A topic that the source lacks has not grown.
func (w *watch) checkGrowth(ctx context.Context) {
	topics := slices.DeleteFunc(slices.Collect(w.d.image().MirrorTopics(w.id)), func(t *metadata.Topic) bool { return !watchesGrowth(t) })
	before, moved := w.observed(), make(map[uuid.UUID]movedTopic, len(topics))
	for i, from := range w.readEnds(ctx, topics) {
		t := topics[i]
		was := before.growthOf(t)
		m := movedTopic{growth: grow(was, t, from), err: from.err}
		if m.err != nil {
			m.since = cmp.Or(before.moved[t.ID].since, time.Now())
		}
		if moved[t.ID] = m; m.growth.Open() > 0 && was.Open() == 0 {
			w.log.Error("the source of a promoted topic has got records", "topic", t.Name, "offsets", m.growth.Open())
		}
	}
	if ctx.Err() == nil {
		w.observe(func(o *observations) { o.moved = moved })
	}
}

// sourceEnds is what the source has under a topic's name. With an error, some ends may be missing.
type sourceEnds struct {
	id   uuid.UUID
	ends map[int32]int64
	err  error
}

// readEnds returns one result for each topic.
func (w *watch) readEnds(ctx context.Context, topics []*metadata.Topic) []sourceEnds {
	if len(topics) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	c, all := w.client(), make([]sourceEnds, len(topics))
	cluster, err := c.Topics(ctx, sourceNames(topics))
	var refs []source.Ref
	var owners []*sourceEnds
	for i, t := range topics {
		from, _ := cluster.Topic(t.Mirror.SourceName)
		if all[i] = (sourceEnds{id: from.ID, ends: map[int32]int64{}}); source.KindOf(from.Err) != source.Missing {
			all[i].err = cmp.Or(err, from.Err)
		}
		for n := range int32(len(from.Partitions)) {
			refs, owners = append(refs, source.Ref{Topic: from.Name, TopicID: from.ID, Partition: n}), append(owners, &all[i])
		}
	}
	offsets, err := c.ListOffsets(ctx, source.HighWatermark, refs)
	for i, to := range owners {
		if err != nil {
			to.err = err
		} else if to.err = cmp.Or(to.err, offsets[i].Err); offsets[i].Err == nil {
			to.ends[refs[i].Partition] = offsets[i].Offset
		}
	}
	return all
}

func sourceNames(topics []*metadata.Topic) (names []string) {
	for _, t := range topics {
		names = append(names, t.Mirror.SourceName)
	}
	return names
}

// grow returns the growth of a topic after a check. A topic or a partition that the source has created since counts from 0.
func grow(g metadata.MirrorGrowth, t *metadata.Topic, from sourceEnds) metadata.MirrorGrowth {
	pinned := t.Mirror.SourceID
	original := from.id == pinned || from.id.IsZero() || pinned.IsZero()
	if original && !g.SourceID.IsZero() { // a broker that lags
		return g
	}
	if !original && from.id != g.SourceID {
		g.SourceID, g.Earlier = from.id, g.Offsets
	}
	total := g.Earlier
	for n, end := range from.ends {
		if p := t.Partition(n); original && p != nil {
			offset, _, _ := p.CutOver() // 0 for one that was added here
			end -= offset
		}
		total = sumKnown(total, max(end, 0))
	}
	g.Offsets = max(g.Offsets, total)
	return g
}

// checkDeletions halts the topics that no broker of the source has known in two checks in a row, so that rounds stop waiting for them (X8).
// If it cannot ask every broker, it forgets what they have said before, and the topics halt after a minute.
func (w *watch) checkDeletions(ctx context.Context) {
	topics, before := awaiting(slices.Collect(w.d.image().MirrorTopics(w.id))), w.observed()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var lacking map[string]bool
	if len(topics) > 0 && before.sourceErr == nil {
		if found, err := w.client().Lacking(ctx, sourceNames(topics)); err == nil {
			lacking = found
		}
	}
	w.observe(func(o *observations) { o.lacking = lacking })
	for _, t := range topics {
		runs := t.MirrorState() == metadata.MirrorCopying && slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return p.Halt() == nil })
		if runs && lacking[t.Name] && before.lacking[t.Name] {
			err := w.d.o.Controller.HaltMirrorTopic(ctx, t.ID, metadata.HaltMissing, "the topic was deleted on the source")
			w.log.Warn("halting a mirror topic that the source has deleted", "topic", t.Name, "error", err)
		}
	}
}

// checkRecreations finds the topics that the source has created again since they halted as missing. A failed check changes nothing.
func (w *watch) checkRecreations(ctx context.Context) {
	topics := slices.DeleteFunc(awaiting(slices.Collect(w.d.image().MirrorTopics(w.id))), func(t *metadata.Topic) bool {
		return !slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return p.Halt() != nil && p.Halt().Code == metadata.HaltMissing })
	})
	recreated := map[uuid.UUID]bool{}
	if len(topics) > 0 {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		cluster, err := w.client().Topics(ctx, sourceNames(topics))
		if err != nil { // the probe reports it
			return
		}
		for _, t := range topics {
			from, _ := cluster.Topic(t.Mirror.SourceName)
			recreated[t.ID] = !from.ID.IsZero() && !t.Mirror.SourceID.IsZero() && from.ID != t.Mirror.SourceID
		}
	}
	w.observe(func(o *observations) { o.recreated = recreated })
}

// showRecreations replaces the stored reason of these halts, because it suggests the wrong remedy.
func (o *observations) showRecreations(topics []chronikapi.MirrorTopic) {
	for _, t := range topics {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; o.recreated[t.ID] && p.HaltCode == string(metadata.HaltMissing) {
				p.HaltCode, p.HaltText = string(metadata.HaltRecreated), "the topic was deleted and recreated on the source"
			}
		}
	}
}

// withoutDeleted returns the topics that a promotion of the whole mirror includes, and warnings about those that the source has deleted.
func (w *watch) withoutDeleted(topics []*metadata.Topic) (rest []*metadata.Topic, _ []string) {
	var warnings sentences
	lacking := w.observed().lacking
	for _, t := range topics {
		if t.Halted() && lacking[t.Mirror.SourceName] {
			failover := fmt.Sprintf("chronikctl mirror failover %s", shellword.Quote("topic/"+t.Name))
			warnings.add("topic %s was deleted on the source, and stays read-only with its records; to make it writable, run: %s", t.Name, failover)
		} else {
			rest = append(rest, t)
		}
	}
	return rest, warnings.list()
}

// sourceHas returns those of the names that a mirror's source has (X21). A source that does not answer in time keeps no topic from being
// created; if it turns out to have the name, its topic is skipped, which is a finding.
func (d *Director) sourceHas(ctx context.Context, m *metadata.Mirror, names []string) (found []string) {
	ctx, cancel := context.WithTimeout(ctx, guardTimeout)
	defer cancel()
	cluster, _ := d.o.Sources.Client(source.SpecOf(m)).Topics(ctx, names)
	for _, t := range cluster.Topics {
		if kind := source.KindOf(t.Err); kind == source.Moved || t.Err == nil && !t.Internal { // Moved: it has no leaders yet
			found = append(found, t.Name)
		}
	}
	return found
}
