package mirror

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/uuid"
)

// maxHalted bounds the halted partitions that a response lists unasked, besides the first one of each topic.
const maxHalted = 1000

// Describe returns the state of the mirrors. It asks the leaders, and never the source.
func (d *Director) Describe(ctx context.Context, req *chronikapi.DescribeMirrorsRequest) (*chronikapi.DescribeMirrorsResponse, error) {
	surveyor, watches, err := d.current()
	if err != nil {
		return nil, err
	}
	resp := &chronikapi.DescribeMirrorsResponse{}
	if req.Mirror != "" {
		if err := checkVersion(d.image()); err != nil {
			return nil, err
		}
	}
	awaitFirstPasses(ctx, watches)
	s, err := surveyor.take(ctx)
	if err != nil {
		return nil, err
	}
	topics, err := describedTopics(s.image, req.Topics)
	if err != nil {
		return nil, err
	}
	work := &description{survey: s, director: d, all: req.Partitions, room: maxHalted}
	for _, m := range s.image.Mirrors() {
		if req.Mirror == "" || req.Mirror == m.Name {
			resp.Mirrors = append(resp.Mirrors, work.mirror(m, topics[m.ID], watches[m.ID], req.Groups))
		}
		delete(topics, m.ID)
	}
	for _, id := range slices.SortedFunc(maps.Keys(topics), func(a, b uuid.UUID) int { return slices.Compare(a[:], b[:]) }) {
		if name := topics[id][0].Mirror.MirrorName; req.Mirror == "" || req.Mirror == name {
			m := newStatus(name)
			m.Deleted = true
			work.addTopics(&m, topics[id], nil)
			resp.Mirrors = append(resp.Mirrors, m)
		}
	}
	if req.Mirror != "" && len(resp.Mirrors) == 0 {
		return nil, unknownMirror(req.Mirror)
	}
	slices.SortStableFunc(resp.Mirrors, func(a, b chronikapi.MirrorStatus) int { return strings.Compare(a.Name, b.Name) })
	return resp, nil
}

// describedTopics returns the named mirror topics, or all, by the id of their mirror. Of a deleted mirror only read-only topics count.
func describedTopics(im *metadata.Image, names []string) (map[uuid.UUID][]*metadata.Topic, error) {
	named, err := namedTopics(im, nil, names)
	all := im.ClientTopics()
	if len(names) > 0 {
		all = slices.Values(named)
	}
	topics := map[uuid.UUID][]*metadata.Topic{}
	for t := range all {
		if t.ReadOnly() || im.MirrorOf(t) != nil {
			topics[t.Mirror.MirrorID] = append(topics[t.Mirror.MirrorID], t)
		}
	}
	return topics, err
}

func newStatus(name string) chronikapi.MirrorStatus {
	return chronikapi.MirrorStatus{Name: name, Source: chronikapi.SourceUnknown, SourceAgeMs: none, RoundAgeMs: none, SettingsAgeMs: none,
		GroupCount: none, EqualGroups: none}
}

// mirror describes a mirror. w is nil if it was created a moment ago.
func (d *description) mirror(m *metadata.Mirror, topics []*metadata.Topic, w *watch, allGroups bool) chronikapi.MirrorStatus {
	out := newStatus(m.Name)
	out.Bootstrap, out.SourceClusterID, out.Login, out.TopicPatterns, out.GroupPatterns = m.Bootstrap, m.SourceClusterID, m.Login, m.Topics, m.Groups
	out.StartAt, out.ACLs, out.CopiesACLs = cmp.Or(m.StartMs, chronikapi.MirrorFromEarliest), m.ACLs, m.CopiesACLs() && reconcile.Copies(d.image, m)
	var warnings sentences
	for mark := range d.image.MirrorMarks(m.ID) {
		if mark.Recopy {
			warnings.add("%s is to be copied again, and does not exist yet", mark.Topic)
		} else if len(out.Excluded) < maxListed {
			out.Excluded = append(out.Excluded, mark.Topic)
		}
	}
	if w == nil {
		d.addTopics(&out, topics, nil)
		return out
	}
	seen, rounds := w.observed(), w.rounds.Status()
	d.addTopics(&out, topics, rounds.Ignored)
	w.addAlarms(&out, m, topics)
	seen.showRecreations(out.Topics)
	out.SourceAgeMs, out.SettingsAgeMs = ageMs(d.at, seen.answered), ageMs(d.at, seen.reconciled)
	out.Skipped, out.ACLDifferences = skips(seen.report.Topics, seen.report.Settings), seen.report.ACLs
	addAccess(&out, d.image, m, seen.report.Access)
	if seen.report.Unlisted > 0 {
		warnings.add("%d more topics, settings and ACLs are not copied", seen.report.Unlisted)
	}
	if w.needsSource() {
		out.Source, out.SourceError, out.SettingsError = seen.source(), text(seen.sourceErr), text(seen.reconcileErr)
		out.RoundAgeMs, out.RoundError = ageMs(d.at, rounds.Read), text(rounds.Err)
		if seen.shareGroups > 0 {
			warnings.add("the positions of share groups are copied only by promote, and the source has %d", seen.shareGroups)
		} else if !seen.sharesListed && d.at.Sub(time.UnixMilli(m.CreatedMs)) > reconcileInterval { // create has just checked a younger one
			warnings.add("it is not yet known whether the source has share groups, whose positions are copied only by promote")
		}
		addGroups(&out, &rounds.Status, allGroups, &warnings)
		if problem := w.client().Login().Problem; problem != nil {
			warnings.add("%v", problem)
		}
	}
	ready := d.director.judge(d.survey, w, topics)
	for i := range out.Groups {
		out.Groups[i].Diverged = ready.diverged[out.Groups[i].Group]
	}
	out.Warnings = slices.Concat(ready.stall, warnings.list(), ready.access)
	return out
}

// addTopics adds the topics and the sum of their progress.
func (d *description) addTopics(out *chronikapi.MirrorStatus, topics []*metadata.Topic, ignored []round.Ignored) {
	d.copied, d.ignored = measure{}, make(map[round.Name]bool, len(ignored))
	for _, p := range ignored {
		d.ignored[p.Name] = true
	}
	for _, t := range topics {
		out.Topics = append(out.Topics, d.topic(t))
	}
	out.Progress = d.copied.progress()
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return source.Printable(err.Error())
}

// addGroups adds the result of the last round (X10).
func addGroups(out *chronikapi.MirrorStatus, rounds *round.Status, all bool, warnings *sentences) {
	if !rounds.Written {
		return
	}
	out.GroupCount, out.EqualGroups = int64(len(rounds.Groups)), 0
	for i := range rounds.Groups {
		g, state, listed := &rounds.Groups[i], chronikapi.MirrorGroupBehind, all
		switch g.State {
		case round.Equal:
			state = chronikapi.MirrorGroupEqual
			out.EqualGroups++
		case round.MembersHere:
			state, listed = chronikapi.MirrorGroupMembers, true
		case round.CommittedHere:
			state, listed = chronikapi.MirrorGroupCommitted, true
		case round.ShareGroupHere:
			warnings.add("group %.200q is a share group here, so its offsets are not copied", g.ID)
		case round.Failed:
			warnings.add("the offsets of group %.200q are not copied: %s", g.ID, source.Printable(g.Error))
		}
		if g.BelowStart > 0 {
			warnings.add("group %.200q has not read records that were not copied, in %d of %d partitions", g.ID, g.BelowStart, g.Offsets)
		}
		if listed && len(out.Groups) < maxListed {
			out.Groups = append(out.Groups, chronikapi.MirrorGroup{Group: g.ID, State: state})
		}
	}
}
