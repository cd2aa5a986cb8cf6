package replica

import (
	"errors"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// This file contains the leader's side of a replica: pushes to followers and their answers.

// begin makes this node the leader in the view's epoch, which starts at the log's end.
func (r *Replica) begin(v *core.View) error {
	err := r.log.SetLeaderEpoch(v.LeaderEpoch)
	unusable := errors.Is(err, partition.ErrCorrupt)
	if err != nil && !unusable {
		return err
	}
	r.log.SetLeading(!unusable)
	now := r.set.nowMs()
	r.mu.Lock()
	defer r.mu.Unlock()
	var inherited core.Points
	if r.following != nil {
		inherited = r.following.Points(now)
		r.following = nil
		r.set.voidAll(r.id)
	}
	r.disconnectAll() // links of an earlier epoch remain if there was no view in between
	r.resume()
	r.leading = core.NewLeader(r.set.o.NodeID, v, r.log, r.log.DurableEnd(), r.log.HighWatermark(), now)
	r.leading.Inherit(inherited, now)
	r.ticks.Store(true)
	r.leading.RequireStart(r.log.Start())
	if unusable || r.corrupt != nil {
		r.leading.Resign(unusable)
		r.set.kickISR()
	}
	if unusable {
		return nil
	}
	r.uncommitted.Store(r.log.HighWatermark() < r.leading.EpochStart())
	r.beginStored(v)
	r.leads.Store(true)
	r.connectAll(v, now)
	return nil
}

// connectAll updates the links so that there is one for each follower of the view. mu is held.
func (r *Replica) connectAll(v *core.View, nowMs int64) {
	old := r.links.Load()
	links := make([]*link, 0, len(v.Members))
	for i := range v.Members {
		id := v.Members[i].ID
		if id == r.set.o.NodeID || r.leading == nil {
			continue
		}
		if l := linkTo(old, id); l != nil {
			links = append(links, l)
			continue
		}
		if s := r.set.sender(id, peer.ClassLive); s != nil {
			l := &link{r: r, node: id, live: s, sentHW: -1, sentStart: -1, carried: -1}
			s.attach(l, nowMs)
			links = append(links, l)
		}
	}
	if old != nil {
		for _, l := range *old {
			if linkTo(&links, l.node) != l {
				l.lane.Load().detach(r)
				l.forgetTurns()
			}
		}
	}
	r.links.Store(&links)
}

// allLinks returns the links to the followers. The slice must not be modified.
func (r *Replica) allLinks() []*link {
	if links := r.links.Load(); links != nil {
		return *links
	}
	return nil
}

func linkTo(links *[]*link, node int32) *link {
	if links == nil {
		return nil
	}
	for _, l := range *links {
		if l.node == node {
			return l
		}
	}
	return nil
}

// disconnectAll removes all links, because this node no longer leads. mu is held.
func (r *Replica) disconnectAll() {
	if old := r.links.Swap(nil); old != nil {
		for _, l := range *old {
			l.lane.Load().detach(r)
			l.forgetTurns()
		}
	}
}

// markLinks schedules a push to each follower, because there are new records.
func (r *Replica) markLinks() {
	if links := r.links.Load(); links != nil {
		for _, l := range *links {
			l.mark()
		}
	}
}

// connect starts to push to a follower on a new stream.
func (r *Replica) connect(l *link, s *sender, x *session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leading == nil || l.lane.Load() != s {
		return
	}
	s.mu.Lock()
	current := x.window.Current()
	s.mu.Unlock()
	r.leading.Connected(l.node, x.brokerEpoch, current, r.set.nowMs())
	l.probe = true
}

func (r *Replica) disconnect(l *link, s *sender) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leading != nil && l.lane.Load() == s {
		r.leading.Heard(l.node, s.heardMs.Load(), r.set.nowMs())
		r.leading.Ended(l.node)
		r.settleTurns()
	}
}

const (
	// A follower out of the ISR that lacks behindBytes moves to the catch-up stream. One that lacks at most
	// nearBytes moves back to the live stream.
	behindBytes = 4 << 20
	nearBytes   = 1 << 20
	// A replica that is being moved, or that belongs to an internal topic (many tiny batches), starts on the catch-up
	// stream if it lacks movingBytes or more. Many start together, and would hold up clients' records on the live
	// stream.
	movingBytes = 32 << 10
)

// chooseLane moves a follower that is far behind to the catch-up stream, and one that has nearly caught up back
// to the live stream. The latter waits until everything sent on the catch-up stream is acknowledged, so that
// the live stream cannot overtake it; until then nothing more is pushed, or a partition that is written
// without pause would never move back (G6). It returns whether to push nothing on the present stream. mu is
// held.
func (r *Replica) chooseLane(l *link) (leaves bool) {
	lane := l.lane.Load()
	inISR := r.view.InISR(l.node)
	if lane.class == peer.ClassLive && inISR {
		return false
	}
	from, _, ok := r.leading.Next(l.node)
	if !ok {
		return false
	}
	to, behind := lane.class, int64(behindBytes)
	if l.copyTo == 0 && r.urgency() != urgentRedundant {
		behind = movingBytes
	}
	switch lacks := r.log.SizeFrom(from, behindBytes); {
	case lane.class == peer.ClassLive && lacks >= behind:
		to, l.copyTo = peer.ClassCatchUp, r.log.End()
	case lane.class == peer.ClassCatchUp && (lacks <= nearBytes && from >= l.copyTo || lacks == 0 || inISR):
		if !r.leading.AllAcked(l.node) {
			return lane.unacked(l.last.x, l.last.seq)
		}
		to = peer.ClassLive
	}
	if to == lane.class {
		return false
	}
	next := r.set.sender(l.node, to)
	lane.detach(r)
	next.attach(l, r.set.nowMs())
	return true
}

// appendPush appends the follower's part to a frame, if there is anything to push: at most maxBytes, or one
// batch. more requests another turn.
func (r *Replica) appendPush(frame []byte, l *link, s *sender, x *session, maxBytes int) (out []byte, more bool) {
	r.mu.Lock()
	if l.lane.Load() != s || linkTo(r.links.Load(), l.node) != l || r.leading != nil && r.chooseLane(l) {
		r.mu.Unlock()
		return frame, false // the follower moved to the other stream, or the leader epoch ended
	}
	c, p, ok := r.nextPush(l)
	limits := r.ratesOf(l)
	r.mu.Unlock()
	if !ok {
		return frame, false
	}
	if limits != noRates && p.Base >= r.log.End() { // a follower that lacks nothing joins the ISR at any rate
		limits, maxBytes = noRates, 1
	}
	if limits != noRates {
		if maxBytes = r.set.throttles.admit(l, limits, maxBytes, r.set.nowMs()); maxBytes == 0 {
			return frame, false
		}
	}
	at := len(frame)
	head := headSize(&p)
	frame = append(frame, make([]byte, head)...)
	out, next, prevEpoch, err := r.log.ReadForPush(frame, p.Base, maxBytes)
	switch {
	case errors.Is(err, partition.ErrOutOfRange): // the log start has advanced
		return frame[:at], true
	case err != nil:
		if r.corruptAt.Load() == 0 {
			r.set.log.Error("cannot push to follower", "partition", r.id.String(), "node", l.node, "error", err)
		}
		r.ReportCorrupt(p.Base, err)
		return frame[:at], false
	}
	inPieces := x.extended && limits == noRates && len(out)-at-head > wholeBytes
	if inPieces && !x.pieces.offer(l, out[at+head:]) {
		return frame[:at], false
	}
	p.PrevEpoch = prevEpoch
	from := p.Base
	if batches := out[at+head:]; len(batches) > 0 {
		if h, err := recordbatch.ParseHeader(batches); err == nil && h.BaseOffset < from { // the log starts inside a batch
			p.Base, p.PrevEpoch = h.BaseOffset, c.PrevEpoch(h.BaseOffset)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if now, reset, ok := r.nextOf(c, l); !ok || now != from || reset != p.Reset || l.lane.Load() != s {
		return out[:at], true // an answer was handled in the meantime
	}
	if p.Compacted {
		p.Points = r.points() // after the read, which may have found new gaps
	}
	if c.WantsProducers(l.node) {
		p.Producers = r.log.ProducerTable() // after the read too: it has to contain the batches
	}
	if limits != noRates {
		r.set.throttles.charge(l.node, limits, len(out)-at-head)
	}
	seq := s.sent(x, r, p.LeaderEpoch, next, next > from)
	c.Sent(l.node, &p, next, seq)
	l.probe, l.sentHW, l.sentStart, l.sentPoints = false, p.HighWatermark, p.LogStart, p.Points
	l.last = lastPart{x, seq}
	l.carries(x, seq, min(p.LogStart, next))
	if inPieces {
		out = out[:at+head]
	}
	putPushHead(out[at:], r.id, &p, len(out)-at-head)
	if inPieces {
		markPieces(out[at:])
	}
	return appendProducers(out, &p), next < r.log.End()
}

// nextPush returns the header of the next push; false if there is nothing to push. mu is held.
func (r *Replica) nextPush(l *link) (c *core.Leader, p core.Push, ok bool) {
	c = r.leading
	from, reset, ok := r.nextOf(c, l)
	if !ok {
		return nil, p, false
	}
	p = core.Push{LeaderEpoch: c.Epoch(), Base: from, HighWatermark: c.HighWatermark(), LogStart: r.log.Start(), Reset: reset, Compacted: r.compacts.Load()}
	if p.Compacted {
		p.Points = r.points()
	}
	if from >= r.log.End() && !l.probe && !reset && p.HighWatermark <= l.sentHW && p.LogStart <= l.sentStart && !p.Points.Differ(l.sentPoints) && !c.WantsProducers(l.node) {
		return nil, p, false
	}
	return c, p, true
}

// nextOf returns the offset to push to the follower from, if c is still the state of this leader. mu is held.
func (r *Replica) nextOf(c *core.Leader, l *link) (from int64, reset, ok bool) {
	if c == nil || r.leading != c || !r.leads.Load() {
		return 0, false, false
	}
	return c.Next(l.node)
}

// followerAcked records that a follower has persisted the log up to end, with the frames up to upTo of its
// stream.
func (r *Replica) followerAcked(node int32, x *session, upTo uint64, epoch int32, end, nowMs int64) {
	r.mu.Lock()
	c := r.leading
	if c == nil {
		r.mu.Unlock()
		return
	}
	c.Ack(node, x.brokerEpoch, epoch, end, nowMs)
	r.settleTurns()
	all := r.advanceLocked()
	own := r.stepHandOver(nowMs)
	r.kickHandOver()
	if l := linkTo(r.links.Load(), node); l != nil {
		if start := l.startsAcked(x, upTo); c.AckStart(node, x.brokerEpoch, start) {
			r.wakeLocked()
		}
		if l.carrier == x {
			c.AckedProducers(node, upTo)
		}
		if c.WantsProducers(node) || r.throttled.Load() != nil && !r.view.InISR(node) { // its throttle may have ended
			l.mark()
		}
		if l.lane.Load().class == peer.ClassCatchUp {
			r.chooseLane(l)
			l.mark() // it may have waited for this ack
		}
	}
	if !c.Pending() && !r.view.InISR(node) && c.Wanted(node) {
		r.set.kickISR()
	}
	r.mu.Unlock()
	finishIn(own, nil, true)
	finishIn(all, nil, true)
}

// answered calls fn to handle a follower's refusal or readiness, with the replica's lock held; current is the
// last frame begun. The sender's lock is not held, because fn reads the log's state, which may wait for the
// WAL, and other partitions must still be pushed.
func (r *Replica) answered(s *sender, x *session, fn func(c *core.Leader, current uint64)) {
	r.mu.Lock()
	c := r.leading
	l := linkTo(r.links.Load(), s.node)
	if c == nil || l == nil || l.lane.Load() != s {
		r.mu.Unlock()
		return
	}
	s.mu.Lock()
	here, current := s.session == x, x.window.Current()
	s.mu.Unlock()
	if here {
		fn(c, current)
		r.settleTurns()
	}
	l.forgetStarts()
	l.last = lastPart{}
	l.probe = true
	r.wantRepairs()
	if c.Lost(s.node) {
		r.set.kickISR()
	}
	r.mu.Unlock()
	l.mark()
}

// advanceLocked raises the high watermark as far as the rules allow and returns the waiters that it passes.
// mu is held.
func (r *Replica) advanceLocked() *Waiter {
	c := r.leading
	if c == nil || !r.leads.Load() || !c.Advance() {
		return nil
	}
	hw := c.HighWatermark()
	r.log.SetHighWatermark(hw)
	if r.uncommitted.Load() && hw >= c.EpochStart() {
		r.uncommitted.Store(false)
	}
	if links := r.links.Load(); links != nil {
		for _, l := range *links {
			l.markHW()
		}
	}
	r.wakeSoon()
	return r.all.takeUpTo(hw)
}

// wakeSoon schedules a wake-up of waiting fetches, together with those of other partitions that have
// advanced. mu is held.
func (r *Replica) wakeSoon() {
	for n := r.watches; n != nil; n = n.next {
		r.set.wakes.add(n.w)
	}
}

// tick checks the ISR and returns the change that is needed, or nil. slow are the nodes to keep out of it.
func (r *Replica) tick(nowMs, gapMs int64, slow []core.Slow) *core.Proposal {
	if !r.ticks.Load() {
		return nil
	}
	r.mu.Lock()
	c := r.leading
	if c == nil || !r.leads.Load() && !c.Unusable() {
		r.mu.Unlock()
		return nil
	}
	own := r.stepHandOver(nowMs)
	defer finish(own, nil)
	defer r.mu.Unlock()
	r.wantRepairs()
	if gapMs > 0 {
		c.Forgive(gapMs, nowMs)
	}
	if links := r.links.Load(); links != nil {
		for _, l := range *links {
			c.Heard(l.node, l.lane.Load().heardMs.Load(), nowMs)
		}
	}
	if r.set.gather.Load() && c.HandOverDue(nowMs) {
		return nil
	}
	c.SetSlow(slow)
	p := c.Propose(nowMs)
	r.leaving = r.leaving || c.MayBeReplaced()
	return p
}

// refusedISR handles a definite refusal of a proposal. The additions that it proposed no longer hold back the
// high watermark.
func (r *Replica) refusedISR(p *core.Proposal) {
	r.mu.Lock()
	if r.leading != nil {
		r.leading.Rejected(p)
	}
	all := r.advanceLocked()
	own := r.stepHandOver(r.set.nowMs())
	r.mu.Unlock()
	finish(own, nil)
	finish(all, nil)
}

var _ core.Lineage = (*partition.Log)(nil)

// leaderOf returns the leader in a view, or metadata.NoLeader.
func leaderOf(v *core.View) int32 {
	if v == nil {
		return metadata.NoLeader
	}
	return v.Leader
}
