package storesim

import (
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// lagMs is how long a follower may be silent before it leaves the ISR.
const lagMs = 120

var errNotLeader = errors.New("not the leader")

// replica stands for replica.Replica.
type replica struct {
	localLog
	w    *world
	part *part
	node *node

	cutOffUntilMs int64 // it gets no pushes
	// The rest does not survive a crash.
	state    *metadata.Partition // nil if the topic does not exist
	settings *settings
	head     *metadata.Head
	freezes  int
	leader   *leadership
	follower *core.Follower
}

func (r *replica) String() string { return fmt.Sprintf("%s on node %d", r.part, r.node.id) }
func (r *replica) Tiered() bool   { return r.head.IsTiered() }

func (r *replica) forget() { r.state, r.head, r.freezes, r.leader, r.follower = nil, nil, 0, nil, nil }

// logStart is the start that clients see.
func (r *replica) logStart() int64 {
	if r.Tiered() {
		return r.head.LogStart
	}
	return r.start
}

func (r *replica) stored() core.Stored {
	if h := r.head; h != nil {
		return core.Stored{Tiered: h.Tiered, LogStart: h.LogStart, End: h.End, EndEpoch: h.EndEpoch, Spanning: h.Spanning}
	}
	return core.Stored{}
}

var members = []core.Member{{ID: 1}, {ID: 2}, {ID: 3}}

func (r *replica) view() *core.View {
	s := r.state
	return &core.View{Leader: s.Leader, LeaderEpoch: s.LeaderEpoch, PartitionEpoch: s.PartitionEpoch, UncleanEpoch: s.UncleanEpoch, ISR: s.ISR, Members: members}
}

// apply applies the node's image.
func (r *replica) apply() {
	n, old, oldHead, oldSettings := r.node, r.state, r.head, r.settings
	if _, r.state = r.part.in(n.image); r.state == nil {
		r.forget()
		return
	}
	r.head, r.settings = r.part.headIn(n.image), n.settings[r.part.folder.Topic]
	r.followHead()
	switch {
	case old == nil || old.LeaderEpoch != r.state.LeaderEpoch:
		if r.leader, r.follower = nil, nil; r.state.Leader == n.id {
			r.lead()
		} else {
			r.follower = core.NewFollower(n.id, r.view(), r)
		}
	case r.follower != nil && old != r.state:
		r.follower.Follow(r.view())
	case r.leader != nil && (oldHead != r.head || oldSettings != r.settings):
		if !r.Tiered() {
			r.leader.limit = 0
		}
		r.leader.uploader.wake(1)
	}
	if r.leader != nil {
		r.leader.checkLogStart()
	}
}

func (r *replica) followHead() {
	if r.Tiered() {
		r.start = max(r.start, min(r.head.LogStart, r.hw))
	}
}

func (r *replica) tick() {
	if r.state == nil {
		return
	}
	r.followHead()
	if r.settings.compact && !r.state.Restoring() && (r.w.chance(20) || r.w.theme == compaction && r.w.chance(50)) {
		r.clean()
	}
	if d := r.leader; d != nil {
		d.retain()
		d.replicate()
	}
}

// peer is what a leader knows of a follower.
type peer struct {
	next, match, start, hw int64
	placed, reset          bool // it has refused a push, so next is no guess; it has to reset its log
	heardMs                int64
}

// replicate pushes to all followers, changes the ISR, and advances the high watermark.
func (d *leadership) replicate() {
	w, hw := d.w, d.end
	for i, f := range d.part.replicas {
		p := &d.peers[i]
		if f == d.replica {
			continue
		}
		if f.follower != nil && f.state.LeaderEpoch == d.epoch && f.node.reachable() && d.node.reachable() && w.now >= f.cutOffUntilMs {
			p.heardMs = w.now
			for range 4 {
				if p.match == d.end && p.start >= d.start && p.hw == d.hw || d.push(f, p) {
					break
				}
			}
		}
		switch in := slices.Contains(d.isr, f.node.id); {
		case in && w.now-p.heardMs > lagMs:
			d.changeISR(slices.DeleteFunc(slices.Clone(d.isr), func(id int32) bool { return id == f.node.id }))
		case !in && p.heardMs == w.now && p.match == d.end && p.start >= d.start:
			d.changeISR(append(slices.Clone(d.isr), f.node.id))
		}
		if slices.Contains(d.isr, f.node.id) {
			hw = min(hw, p.match)
		}
	}
	d.hw = max(d.hw, hw)
	d.part.committed = max(d.part.committed, d.hw)
}

func (d *leadership) changeISR(isr []int32) {
	if t, s := d.part.in(d.part.c.image); d.current() && d.node.reachable() {
		epochs := make([]int64, len(isr))
		for i, id := range isr {
			epochs[i] = int64(id)
		}
		d.isr = isr
		d.part.c.mustCommit(&metadata.UpdateISR{Name: t.Name, TopicID: t.ID, ISR: isr, BrokerEpochs: epochs, LeaderEpoch: d.epoch, PartitionEpoch: s.PartitionEpoch + 1})
	}
}

// push sends a follower the rest of the log, and reports whether it has accepted that.
func (d *leadership) push(f *replica, p *peer) bool {
	if p.next < d.start {
		p.next, p.reset = d.start, p.placed
	}
	batches := from(d.batches, p.next)
	h := core.Push{Leader: d.node.id, LeaderEpoch: d.epoch, PrevEpoch: -1, Base: p.next, HighWatermark: d.hw, LogStart: d.start, Reset: p.reset}
	if len(batches) > 0 {
		h.Base = batches[0].base
	}
	if h.Base > d.start {
		h.PrevEpoch, _ = d.EpochAt(h.Base - 1)
	}
	refusal, err := f.accept(&h, batches, d)
	switch {
	case err != nil:
		d.w.failf("%s: %v", f, err)
	case refusal != nil:
		p.next = min(refusal.End, d.end)
		if _, end := d.EpochEnd(refusal.LastEpoch); end >= 0 {
			p.next = min(p.next, end)
		}
		p.placed, p.reset = true, false
		return false
	}
	*p = peer{next: d.end, match: d.end, start: f.start, hw: d.hw, placed: true, heardMs: p.heardMs}
	return true
}

// accept appends the batches of a push, or refuses it.
func (r *replica) accept(h *core.Push, batches []batch, d *leadership) (*core.Refusal, error) {
	f := r.follower
	fits, refusal, err := f.Check(h, r.hw)
	missedTombstones := fits && !h.Reset && h.Base > d.start && h.Base < d.points.Purge
	if discards := f.Discards(h, r.stored()); discards || missedTombstones {
		r.w.noteIf(discards, "follower discards its log")
		r.reset(0)
		r.follower = core.NewFollower(r.node.id, r.view(), r)
		return new(r.follower.Ready()), nil
	}
	if err != nil || !fits {
		return &refusal, err
	}
	if h.Reset {
		r.w.noteIf(r.Tiered() && h.Base > r.head.LogStart, "follower begins at the local start")
		r.reset(h.Base)
		f.Renewed()
	}
	for _, b := range batches {
		place, err := f.Place(b.base, b.epoch, r.hw)
		if err != nil {
			return nil, err
		}
		if place == core.PlaceSkip {
			continue
		}
		if place != core.PlaceAppend {
			switch to := from(r.batches, b.base)[0].base; { // a batch is removed as a whole
			case to >= r.start:
				r.truncate(to)
			case place == core.PlaceUnclean || b.base == r.start:
				r.reset(r.start)
			default:
				return nil, fmt.Errorf("truncate to %d, below the start %d", to, r.start)
			}
			if r.end != b.base {
				return new(f.Ready()), nil
			}
		}
		if b.base < d.points.Verbatim { // the successors of records that the leader has removed are below it
			r.points.Verbatim = max(r.points.Verbatim, d.points.Verbatim)
		}
		if b.removedIn != 0 {
			b.removedIn, r.points.Purge = copied, max(r.points.Purge, d.points.Purge)
		}
		r.add(b)
	}
	r.hw = max(r.hw, f.Verify(h, d.end))
	r.start = max(r.start, min(h.LogStart, r.hw))
	return nil, nil
}

// Verbatim implements core.FollowerLog. These logs have no gaps.
func (r *replica) Verbatim() int64 { return 0 }
