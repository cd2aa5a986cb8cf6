package mirror

import (
	"cmp"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
)

// maxActivity bounds the pairs of a group and a topic in an activity.
const maxActivity = 200_000

// change dates a change on the source: it happened between two reads. The zero value is none.
type change struct{ after, found time.Time }

// within returns a time before now, in whole seconds, that includes the change.
func (c change) within(now time.Time) time.Duration {
	return now.Sub(c.after).Truncate(time.Second) + time.Second
}

// activity is what one complete read has found of the source's groups (X22). It is immutable once the runner has published it.
type activity struct {
	before    *activity // the previous one, until this one is published
	began, at time.Time
	groups    map[groupTopic]groupActivity
	truncated bool
}

// groupTopic has no topic for a group whose offsets could not be read.
type groupTopic struct{ group, topic string }

type groupActivity struct {
	sum               int64 // of its offsets
	members, unstable bool
	committed         change // the latest
	err               error
}

// add takes a portion of the groups.
func (a *activity) add(m *metadata.Mirror, groups []round.Group) {
	selected := map[string]bool{}
	for _, g := range groups {
		if len(a.groups) >= maxActivity {
			a.truncated = true
			return
		}
		if g.Err != nil {
			a.groups[groupTopic{group: g.ID}] = groupActivity{err: g.Err}
		}
		for _, o := range g.Offsets {
			if _, known := selected[o.Topic]; !known {
				selected[o.Topic] = m.SelectsTopic(o.Topic)
			}
			if key := (groupTopic{g.ID, o.Topic}); selected[o.Topic] {
				in := a.groups[key]
				a.groups[key] = groupActivity{sum: in.sum + o.Offset + 1, members: g.Members, unstable: in.unstable || o.Unstable}
			}
		}
	}
}

// publish dates the changes since the previous read. It drops a read that another has overtaken, which may seem to undo commits.
func (r *runner) publish(a *activity) {
	before := a.before
	a.before, a.at = nil, time.Now()
	if before != nil {
		for key, g := range a.groups {
			old, had := before.groups[key]
			_, failed := before.groups[groupTopic{group: key.group}]
			if g.committed = old.committed; g.sum != old.sum && (had || !failed && !before.truncated) {
				g.committed = change{before.began, a.at}
			}
			a.groups[key] = g
		}
	}
	r.activity.CompareAndSwap(before, a)
}

// groupsIn returns the groups that have offsets in some topics, or could not be read.
func (a *activity) groupsIn(topics map[string]bool) map[string]groupActivity {
	groups := map[string]groupActivity{}
	for key, in := range a.groups {
		if key.topic != "" && !topics[key.topic] {
			continue
		}
		g := groups[key.group]
		g.members, g.unstable, g.err = g.members || in.members, g.unstable || in.unstable, cmp.Or(g.err, in.err)
		if in.committed.found.After(g.committed.found) {
			g.committed = in.committed
		}
		groups[key.group] = g
	}
	return groups
}
