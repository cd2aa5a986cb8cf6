package mirrorsim

import (
	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/uuid"
)

// storedOffset is an offset in this cluster.
type storedOffset struct {
	offset int64
	tag    *copied.Tag // nil if it was committed here
}

type localGroup struct {
	offsets map[copied.Partition]storedOffset
	members bool
	pending *part // an open transaction has an offset for it
	moved   bool  // it has ever had members here
}

// coordinator holds the groups of this cluster, as package group does.
type coordinator struct {
	w             *world
	node          *node // whose metadata it uses
	groups        map[string]*localGroup
	fence         copied.Fence
	loadedAfterMs int64
}

func newCoordinator(w *world) *coordinator {
	return &coordinator{w: w, node: w.nodes[0], groups: map[string]*localGroup{
		application: {offsets: map[copied.Partition]storedOffset{}}, readers: {offsets: map[copied.Partition]storedOffset{}}}}
}

// reload moves the coordinator to some node, which knows only the tags of the offsets that are stored.
func (c *coordinator) reload() {
	c.w.note("coordinator reloads")
	c.node, c.fence, c.loadedAfterMs = pick(&c.w.schedule, c.w.nodes), copied.Fence{}, c.w.until(pick(&c.w.schedule, []int64{200, 200, 3000}))
	for _, g := range c.groups {
		for _, o := range g.offsets {
			if o.tag != nil && c.w.Mistake != fenceNotLoaded {
				c.fence.Admit(*o.tag) // the latest wins in any order
			}
		}
	}
}

// send has a round's offsets stored. awaited is for the checker.
func (c *coordinator) send(p *process, r *copied.Request, awaited map[round.Name]*part) []copied.Result {
	serve := func() ([]copied.Result, bool) {
		if !c.node.reachable() || c.w.now < c.loadedAfterMs {
			return nil, false
		}
		return c.store(r, awaited), true
	}
	if p.fault(p.lossPercent * 3) { // as a request that is repeated after a timeout, and whose first copy is still on its way
		p.after(p.between(100, 3000), func() { serve() })
	}
	results, ok := ask(p, serve)
	if !ok {
		results = make([]copied.Result, len(r.Groups))
		for i := range results {
			results[i] = copied.Result{Refusal: copied.Unavailable, Error: errNoAnswer.Error()}
		}
	}
	return results
}

func (c *coordinator) store(r *copied.Request, awaited map[round.Name]*part) []copied.Result {
	results, admitted := make([]copied.Result, len(r.Groups)), c.fence.Admit(r.Tag)
	for i := range r.Groups {
		if !admitted {
			c.w.note("older round refused")
			results[i].Refusal = copied.OlderRound
			continue
		}
		id := r.Groups[i].ID
		g := c.groups[id]
		var changes copied.Changes
		changes, results[i] = copied.Plan(r, &r.Groups[i], c.here(g))
		if results[i].Own > 0 {
			c.w.note("offset committed here is kept")
		}
		for _, o := range changes.Store {
			c.w.tracef("round %v stores %d for %s in %v", r.Round, o.Offset, id, c.w.partsByID[o.Partition].name)
			c.w.checkReplaced(id, o.Partition, r.Round)
			c.w.checkStored(id, o, awaited)
			g.offsets[o.Partition] = storedOffset{o.Offset, &r.Tag}
		}
		for _, p := range changes.Delete {
			c.w.tracef("round %v deletes the offset of %s in %v", r.Round, id, c.w.partsByID[p].name)
			c.w.checkReplaced(id, p, r.Round)
			delete(g.offsets, p)
		}
	}
	return results
}

func (c *coordinator) here(g *localGroup) *copied.Here {
	here := &copied.Here{Members: g.members,
		Pending: func(p copied.Partition) bool { return g.pending != nil && g.pending.id == p },
		Copying: func(id uuid.UUID) bool {
			t := c.node.image.ClientTopicByID(id)
			return t != nil && t.MirrorState() == metadata.MirrorCopying
		}}
	for _, p := range c.w.parts {
		if o, ok := g.offsets[p.id]; ok {
			here.Offsets = append(here.Offsets, copied.Stored{Offset: copied.Offset{Partition: p.id, Offset: o.offset}, Copied: o.tag != nil})
		}
	}
	return here
}
