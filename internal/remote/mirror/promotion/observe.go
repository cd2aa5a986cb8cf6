package promotion

import "github.com/chronik-io/chronik/internal/remote/mirror/round"

// Observation is one read of both clusters: first the source's groups, then its ends, then the local partitions.
type Observation struct {
	BeganMs int64
	Groups  []Group
	// Ends are the high watermarks of all partitions that the topics have on the source.
	Ends []round.Position
	// Err says why groups or ends may be missing.
	Err   error
	Local []round.Partition
}

// Group is what an attempt keeps of a group on the source.
type Group struct {
	ID                string
	Digest            uint64
	Members, Unstable bool
	Err               error
}

// Summarize appends the groups that have offsets in the attempt's topics, or could not be read, to into. It does not change the attempt.
func (a *Attempt) Summarize(into []Group, groups []round.Group) []Group {
	for i := range groups {
		from := &groups[i]
		g := Group{ID: from.ID, Digest: from.Digest(a.Wanted), Members: from.Members, Err: from.Err}
		for _, o := range from.Offsets {
			g.Unstable = g.Unstable || o.Unstable && a.Wanted(o.Topic)
		}
		if g.Digest != 0 || g.Unstable || g.Err != nil {
			into = append(into, g)
		}
	}
	return into
}

// watched is a value on the source.
type watched struct {
	value     uint64
	changed   bool // during the attempt
	changedMs int64
}

// next returns w after a read that found value. seen is false for the first read.
func (w watched) next(value uint64, nowMs int64, seen bool) watched {
	if seen && value != w.value {
		w.changed, w.changedMs = true, nowMs
	}
	w.value = value
	return w
}

// hopeless names the obstacles that no waiting removes, and reports whether there are any.
func (a *Attempt) hopeless(local []round.Partition) bool {
	found := map[string]bool{}
	for i := range local {
		switch p := &local[i]; {
		case !a.Wanted(p.Topic):
			continue
		case p.Halted:
			a.obstacles.add("%s is halted", p.Name)
		case p.Lasting:
			a.obstacles.add("%s %s", p.Name, p.Incomplete)
		case p.Paused && !found[p.Topic]:
			a.obstacles.add("topic %s is paused", p.Topic)
		}
		found[local[i].Topic] = true
	}
	for _, topic := range a.topics {
		if !found[topic] {
			a.obstacles.add("topic %s is no longer copied by this mirror", topic)
		}
	}
	return a.obstacles.count > 0
}

// watch measures how long the source has not changed: from the end of one read to the beginning of another.
func (a *Attempt) watch(nowMs int64, o *Observation) {
	if o.Err != nil {
		a.obstacles.add("cannot read the source: %v", o.Err)
	}
	for _, g := range o.Groups {
		if g.Err != nil {
			a.obstacles.add("cannot read the offsets of group %q: %v", g.ID, g.Err)
		}
	}
	if a.obstacles.count > 0 {
		return
	}
	grown, committed := a.watchEnds(nowMs, o), a.watchGroups(nowMs, o)
	if !a.seen || grown || committed {
		a.seen, a.sinceMs, a.reconciled = true, nowMs, false
	}
	a.quietLeftMs = min(max(a.o.QuietMs-(o.BeganMs-a.sinceMs), 0), a.o.QuietMs)
}

func (a *Attempt) recent(w watched, o *Observation) bool {
	return w.changed && o.BeganMs-w.changedMs < a.o.QuietMs
}

func (a *Attempt) watchEnds(nowMs int64, o *Observation) (changed bool) {
	ends, named := make(map[round.Name]watched, len(o.Ends)), map[string]bool{}
	for _, e := range o.Ends {
		if !a.Wanted(e.Topic) {
			continue
		}
		old, known := a.ends[e.Name]
		w := old.next(uint64(e.Offset), nowMs, a.seen)
		ends[e.Name], changed = w, changed || !known || w.value != old.value
		if a.recent(w, o) && !named[e.Topic] {
			named[e.Topic] = true
			a.obstacles.add("topic %s still gets records on the source: stop its producers", e.Topic)
		}
	}
	a.ends = ends
	return changed
}

func (a *Attempt) watchGroups(nowMs int64, o *Observation) (changed bool) {
	groups, digest := make(map[string]watched, len(o.Groups)), uint64(0)
	a.members = notes{}
	for _, g := range o.Groups {
		w := a.groups[g.ID].next(g.Digest, nowMs, a.seen)
		groups[g.ID], digest = w, digest+g.Digest
		if g.Unstable {
			a.obstacles.add("group %q has offsets in a transaction that is open on the source", g.ID)
		} else if a.recent(w, o) {
			a.obstacles.add("group %q still commits new offsets on the source: stop its consumers", g.ID)
		}
		if g.Members {
			a.members.add("group %q still has members on the source", g.ID)
		}
	}
	changed = digest != a.digest
	a.groups, a.digest = groups, digest
	return changed
}

// compare names the partitions that do not have all of the source's records. It returns those that only the source has.
func (a *Attempt) compare(o *Observation) (missing []round.Name) {
	unmatched := make(map[round.Name]int64, len(o.Ends))
	for _, e := range o.Ends {
		unmatched[e.Name] = e.Offset
	}
	for i := range o.Local {
		p := &o.Local[i]
		end, read := unmatched[p.Name]
		delete(unmatched, p.Name)
		switch {
		case !a.Wanted(p.Topic), !read && o.Err != nil:
		case !read:
			a.obstacles.add("the source does not have %s", p.Name)
		case !p.Reported:
			a.obstacles.add("%s has no leader here that answers", p.Name)
		case p.Incomplete != "":
			a.obstacles.add("%s %s", p.Name, p.Incomplete)
		case p.Trouble != "":
			a.obstacles.add("%s is not being copied: %s", p.Name, p.Trouble)
		case p.Committed < end:
			a.obstacles.add("%s is committed here up to offset %d, and ends at %d on the source", p.Name, p.Committed, end)
		case p.Committed > end:
			a.obstacles.add("%s ended at offset %d on the source, and then at %d here", p.Name, end, p.Committed)
		case p.Stable < end:
			a.obstacles.add("%s has an open transaction, from offset %d on", p.Name, p.Stable)
		}
	}
	for _, e := range o.Ends {
		if _, ok := unmatched[e.Name]; ok && a.Wanted(e.Topic) {
			missing = append(missing, e.Name)
		}
	}
	return missing
}
