package sim

import (
	"errors"
	"slices"

	replicacore "github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// preplica is a replica on a running machine. It models what replica.Replica does around the cores, without its goroutines.
type preplica struct {
	m       *machine
	p       int
	log     plog
	gen     int
	durable int64 // end of the durable part of its own log
	cleaned int64 // durable clean point of its own log
	// recovered is where its log ended when the process opened it.
	recovered int64

	view      *replicacore.View
	leads     bool
	leading   *replicacore.Leader
	following *replicacore.Follower
	links     []*link
	shortOf   map[int32]int64 // by follower: end offset that it had acked in this epoch before it reported a shorter log
	waits     []*produce      // acks=all, ordered by end
	alone     []*produce      // acks=1, ordered by end
	held      bool            // appends are held back: the partition is being handed over
}

func (r *preplica) linkTo(id int32) *link {
	for _, l := range r.links {
		if l.to == id {
			return l
		}
	}
	return nil
}

// op applies an operation to the log and appends it to the WAL.
func (w *plane) op(r *preplica, op walOp) {
	op.p = r.p
	switch op.kind {
	case opTruncate:
		w.checkTruncate(r, op.off)
		r.gen++
		r.durable = min(r.durable, op.off)
	case opReset:
		w.Some.Resets++
		w.checkReset(r, op.off)
		r.gen++
		r.durable, r.cleaned = op.off, op.off
	}
	op.gen = r.gen
	r.log.apply(&op)
	r.m.wal.append(op)
	if op.kind == opAppend {
		w.checkAppend(r, op.rec)
	}
}

// synced notifies a machine's replicas of operations that became durable.
func (w *plane) synced(m *machine, ops []walOp) {
	for i := range ops {
		op := &ops[i]
		r := m.replicas[op.p]
		if r == nil || op.gen != r.gen {
			continue
		}
		switch op.kind {
		case opAppend, opTruncate, opReset:
			end := op.off
			if op.kind == opAppend {
				end++
			}
			r.durable = max(r.durable, end)
		case opClean:
			r.cleaned = max(r.cleaned, op.off)
		}
	}
	for _, r := range m.replicas {
		if r == nil || r.leading == nil || !r.leads {
			continue
		}
		r.leading.Durable(r.durable)
		w.advance(r)
		w.ackAlone(r)
	}
}

// advance raises the high watermark as far as possible and acknowledges the records below it.
func (w *plane) advance(r *preplica) {
	c := r.leading
	if c == nil || !r.leads || w.failure != "" {
		return
	}
	before := c.HighWatermark()
	moved := c.Advance()
	if c.HighWatermark() < before {
		w.fail("high watermark of partition %d goes back from %d to %d in epoch %d", r.p, before, c.HighWatermark(), c.Epoch())
	}
	if !moved {
		w.noteBlocked(r)
		return
	}
	hw := c.HighWatermark()
	w.checkAdvance(r, before, hw)
	r.log.hw = max(r.log.hw, hw)
	w.trace("node %d partition %d: high watermark %d", r.m.id, r.p, hw)
	w.fetchAtEnd(r)
	for len(r.waits) > 0 && r.waits[0].end <= hw {
		w.acked(r, r.waits[0])
		r.waits = r.waits[1:]
	}
}

// update applies the partition's state from a newer image, like replica.Replica.update.
func (w *plane) update(r *preplica, v *replicacore.View, leads bool) {
	old := r.view
	newEpoch := old == nil || old.LeaderEpoch != v.LeaderEpoch || old.Leader != v.Leader
	if newEpoch && r.held {
		w.checkSettled(r, v)
	}
	if newEpoch || r.leads != leads {
		r.leads = false
		w.failWaits(r)
	}
	r.view = v
	switch {
	case !newEpoch && r.leading != nil && v.Leader == r.m.id:
		r.leading.Follow(v, w.now)
		w.connectAll(r)
		r.leads = leads
	case leads:
		w.begin(r)
	default:
		w.follow(r, newEpoch)
	}
	w.advance(r)
	w.fetchAtEnd(r)
	if len(v.ISR) < v.MinISR {
		w.failWaits(r)
	}
}

// begin makes a replica lead in the view's epoch, starting at the log end.
func (w *plane) begin(r *preplica) {
	v := r.view
	if c := w.checks[r.p]; c.unclean > c.settled { // a crash now could lose even more after an unclean election
		w.synced(r.m, r.m.wal.sync())
		w.synced(r.m, r.m.wal.sync())
	}
	r.log.begin(v.LeaderEpoch)
	r.leading = replicacore.NewLeader(r.m.id, v, &r.log, r.durable, r.log.hw, w.now)
	if r.following != nil {
		r.leading.Inherit(r.following.Points(w.now), w.now)
	}
	r.following, r.held = nil, false
	r.leads = true
	r.links, r.shortOf = nil, nil
	w.trace("node %d leads partition %d in epoch %d from %d, hw %d, isr %v elr %v", r.m.id, r.p, v.LeaderEpoch, r.log.End(), r.log.hw, v.ISR, v.ELR)
	w.connectAll(r)
	w.checkBegin(r)
}

// connectAll keeps one link per follower in the view.
func (w *plane) connectAll(r *preplica) {
	old := r.links
	r.links = nil
	for i := range r.view.Members {
		id := r.view.Members[i].ID
		if id == r.m.id {
			continue
		}
		if j := slices.IndexFunc(old, func(l *link) bool { return l.to == id }); j >= 0 {
			r.links = append(r.links, old[j])
			continue
		}
		l := &link{to: id, sentHW: -1, sentStart: -1}
		r.links = append(r.links, l)
		if x := r.m.session[id]; x != nil {
			r.leading.Connected(id, x.brokerEpoch, x.window.Current(), w.now)
			l.probe, l.after = true, x.window.Current()
		}
	}
}

// follow makes a replica a follower in the view's epoch, or in none.
func (w *plane) follow(r *preplica, newEpoch bool) {
	r.leading, r.links, r.held = nil, nil, false
	if r.following == nil {
		r.following = replicacore.NewFollower(r.m.id, r.view, &r.log)
	} else {
		r.following.Follow(r.view)
	}
	if !newEpoch {
		return
	}
	if w.o.Bugs&bugTruncateToHW != 0 && r.log.hw < r.log.End() {
		w.op(r, walOp{kind: opTruncate, off: max(r.log.hw, r.log.start)})
	}
	w.announce(r, r.view)
}

// receive passes a part of a push to its replica. It returns false if the process or the stream has ended.
func (w *plane) receive(x *stream, pt *part) (*replicacore.Refusal, bool) {
	r := x.to.replicas[pt.p]
	if r == nil || r.following == nil || !x.to.registered {
		return &replicacore.Refusal{NotReady: true}, true
	}
	p := &pt.push
	fits, ref, err := r.following.Check(p, r.log.hw)
	if err != nil {
		w.diverged(r, err)
		return nil, false
	}
	if !fits {
		if w.o.Bugs&bugAdoptsUnchecked != 0 {
			w.adopt(r, p, min(p.Base, r.log.End()))
		}
		return &ref, true
	}
	if p.Reset {
		w.trace("node %d partition %d is reset to %d", r.m.id, r.p, p.Base)
		w.op(r, walOp{kind: opReset, off: p.Base})
	}
	refusal, ok := w.place(x, r, pt)
	if refusal != nil || !ok {
		return refusal, ok
	}
	w.trace("node %d takes %d of partition %d at %d, epoch %d; log end %d", r.m.id, len(pt.recs), r.p, p.Base, p.LeaderEpoch, r.log.End())
	w.adopt(r, p, p.Base+int64(len(pt.recs)))
	if p.Producers != nil {
		w.op(r, walOp{kind: opProducers, off: p.Base + int64(len(pt.recs)), producers: pt.producers})
	}
	return nil, true
}

// adopt takes the high watermark, the log start and the points of compaction from a push. The log equals the leader's up to end.
func (w *plane) adopt(r *preplica, p *replicacore.Push, end int64) {
	if hw := r.following.Verify(p, end); hw > r.log.hw {
		r.log.hw = hw
		w.checkFollowerMark(r)
		w.fetchAtEnd(r)
	}
	if start := min(p.LogStart, r.log.hw, r.log.End()); start > r.log.start {
		w.op(r, walOp{kind: opStart, off: start})
	}
	if p.Compacted {
		r.following.Adopt(&p.Points, w.now)
	}
}

// place writes the records of an accepted part to the log.
func (w *plane) place(x *stream, r *preplica, pt *part) (*replicacore.Refusal, bool) {
	for i, rc := range pt.recs {
		base := pt.push.Base + int64(i)
		place, err := r.following.Place(base, rc.epoch, r.log.hw)
		if err != nil {
			w.diverged(r, err)
			return nil, false
		}
		switch place {
		case replicacore.PlaceSkip:
			w.checkSkip(r, base, rc)
			continue
		case replicacore.PlaceTruncate, replicacore.PlaceUnclean:
			w.Some.Truncated++
			w.trace("node %d partition %d is cut to %d, end %d, unclean %v", r.m.id, r.p, base, r.log.End(), place == replicacore.PlaceUnclean)
			if base < r.log.mat {
				if place == replicacore.PlaceTruncate {
					w.fail("node %d partition %d is cut to %d, materialised up to %d", r.m.id, r.p, base, r.log.mat)
					return nil, false
				}
				w.op(r, walOp{kind: opReset, off: r.log.start})
				ref := r.following.Ready()
				return &ref, true
			}
			w.op(r, walOp{kind: opTruncate, off: base})
		}
		if v := pt.push.Points.Verbatim; pt.push.RaisesVerbatim(base) && r.log.verbatim < v {
			w.op(r, walOp{kind: opVerbatim, off: v})
		}
		if !r.m.takeRoom() {
			return w.refuseForSpace(x, r, pt)
		}
		w.op(r, walOp{kind: opAppend, off: base, rec: rc})
	}
	return nil, true
}

// diverged handles a process that stops because its log contradicts its leader's.
func (w *plane) diverged(r *preplica, err error) {
	if !errors.Is(err, replicacore.ErrDiverged) {
		w.fail("node %d: %v", r.m.id, err)
		return
	}
	w.fail("node %d partition %d stops: %v", r.m.id, r.p, err)
}

// apply updates a machine's replicas to a metadata version.
func (w *plane) apply(m *machine, version int) {
	m.view = version
	im := w.history.images[version]
	br, before := im.Broker(m.id), m.registered
	m.registered = br != nil && br.Incarnation == m.inc
	if br != nil && w.o.Bugs&bugLeadsUnregistered != 0 {
		m.registered = true
	}
	w.trace("node %d sees version %d, registered %v", m.id, version, m.registered)
	for p := range m.replicas {
		v := w.history.view(version, p)
		if v == nil {
			continue
		}
		if !w.resides(m, p, v) {
			continue
		}
		r := m.replicas[p]
		w.update(r, v, m.registered && !m.isolated && v.Leader == m.id)
		if !before && m.registered && r.following != nil {
			w.announce(r, v) // earlier pushes were refused
		}
		if w.failure != "" {
			return
		}
	}
}

// reapply applies the same image again after a change of what the machine may do.
func (w *plane) reapply(m *machine) {
	if m.view >= 0 {
		w.apply(m, m.view)
	}
}

// leaderOf returns the replica that believes it leads a partition, with the highest epoch, or nil.
func (w *plane) leaderOf(p int) *preplica {
	var best *preplica
	for _, m := range w.machines {
		if r := m.replicas[p]; m.up && r != nil && r.leads && (best == nil || r.view.LeaderEpoch > best.view.LeaderEpoch) {
			best = r
		}
	}
	return best
}

const noLeader = metadata.NoLeader
