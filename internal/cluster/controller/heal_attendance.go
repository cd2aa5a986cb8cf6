package controller

import (
	"maps"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// attendance is what a controller has seen of the members during one term. A new controller counts from zero (Z7).
type attendance struct {
	mu   sync.Mutex // guards seen
	seen roll
}

// roll is the state of an attendance. It is read-only.
type roll struct {
	offset int64           // of the last image
	nodes  map[int32]spell // bound: the members
	// returned is the last heal whose node was seen in service.
	returned int64
	// plan is the outcome of the last plan, and has no State if a spell has changed since. planned is when it was made.
	plan    chronikapi.Healing
	planned time.Time
}

// spell says since when a member has been down, or in service with one broker epoch, without a break.
type spell struct {
	disk  uuid.UUID
	epoch int64 // -1 while it is down
	since time.Time
}

// observe records the members of an image, unless it has seen a later one.
func (a *attendance) observe(im *metadata.Image, now time.Time) roll {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.seen.nodes != nil && im.Offset() <= a.seen.offset {
		return a.seen
	}
	nodes := map[int32]spell{}
	for n := range im.Nodes() {
		p := spell{disk: n.DiskID, epoch: -1, since: now}
		if im.InService(n.ID) {
			p.epoch = im.Broker(n.ID).Epoch
		}
		if old, ok := a.seen.nodes[n.ID]; ok && old.disk == p.disk && old.epoch == p.epoch {
			p = old
		}
		nodes[n.ID] = p
	}
	if !maps.Equal(nodes, a.seen.nodes) {
		a.seen.plan = chronikapi.Healing{}
	}
	if o := runningHeal(im); o != nil && im.InService(o.Node) {
		a.seen.returned = o.ID
	}
	a.seen.offset, a.seen.nodes = im.Offset(), nodes
	return a.seen
}

// record keeps the outcome of a plan.
func (a *attendance) record(plan chronikapi.Healing, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.seen.plan, a.seen.planned = plan, now
}
