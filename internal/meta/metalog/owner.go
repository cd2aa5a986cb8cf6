package metalog

import (
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog/core"
)

// owner steps the core on a goroutine of its own, which owns all fields.
type owner struct {
	l    *Log
	core *core.Consensus

	ballot   Ballot // the ballot in which inflight was appended
	serving  bool   // working is set and proposals are accepted
	barrier  int64  // the applier must reach this offset before the leader serves; 0 if not set yet
	working  *metadata.Image
	inflight []applyItem // appended groups with the images they result in, in order
	// unconfirmed are the proposals of this step that have no events; see confirm.
	unconfirmed []*proposal
	rest        *proposal // of a series that was interrupted; it precedes the queue
	handed      int64     // committed entries below were passed to the applier
	accepted    int64     // proposals accepted since the start
	hashAt      int64     // the offset at which the next image hash is due

	sinceImage int64           // bytes of entries since the last image
	stored     *core.ImageFile // received from another member and durable as a file
	imageSize  int64
	imaging    bool
	carry      bool   // a Carry was emitted to recycle files
	carryBatch int64  // the batch that contains it; 0 until Take
	recycleSeq uint64 // commits up to here are recycled when the batch is durable
	ticks      int64
}

func newOwner(l *Log, c *core.Consensus) *owner {
	return &owner{l: l, core: c, handed: l.image.Load().Offset() + 1, sinceImage: l.storage.replayed, imageSize: l.storage.imageSize}
}

func nextHash(end int64) int64 { return (end/imageHashEvery + 1) * imageHashEvery }

// drainMost bounds the events that are handled in one step, before their output is written and sent.
const drainMost = 1024

func (o *owner) run() {
	l := o.l
	tick := newTicker(l.o.TickEvery)
	defer tick.timer.Stop()
	defer o.fail(fmt.Errorf("%w: %w", ErrUnknownOutcome, ErrClosed))
	o.flush()
	for o.core.Halted() == nil {
		select {
		case <-l.quit:
			return
		case m := <-l.inbox:
			o.core.Receive(m)
		case fn := <-l.control:
			fn(o)
		case <-l.durable:
			o.persisted()
		case p := <-o.proposals():
			o.proposeAll(p)
		case <-tick.timer.C:
			o.core.Skip(tick.slept())
			o.tick()
			tick.next(o.core.Settled())
		}
		o.drain()
		o.proposeAll(o.rest)
		o.flush()
		if tick.resting && !o.core.Settled() {
			tick.next(false)
		}
	}
	l.halt(o.core.Halted())
}

// drain handles the events that are already queued, so that they share one commit.
func (o *owner) drain() {
	for range drainMost {
		select {
		case m := <-o.l.inbox:
			o.core.Receive(m)
		case fn := <-o.l.control:
			fn(o)
		case <-o.l.durable:
			o.persisted()
		case p := <-o.proposals():
			o.proposeAll(p)
		default:
			return
		}
	}
}

// accepts reports whether proposals are handled. They wait until the leader serves, and while too much is uncommitted.
func (o *owner) accepts() bool {
	return (o.serving || o.core.Role() < RoleOpening) && !o.core.Full()
}

// proposals returns the queue of proposals, or nil, which blocks them.
func (o *owner) proposals() <-chan *proposal {
	if o.rest != nil || !o.accepts() {
		return nil
	}
	return o.l.proposals
}

func (o *owner) tick() {
	o.core.Tick()
	if o.ticks++; o.ticks%16 == 0 && o.l.storage.wal.Usage().NoSpace {
		o.sinceImage = o.imageThreshold() // an image lets old files be recycled
	}
}

func (o *owner) persisted() {
	batch := o.l.durableTo.Load()
	o.core.Persisted(batch)
	if o.carryBatch > 0 && batch >= o.carryBatch && o.core.PromiseSafe() {
		o.recycled()
	}
}

// flush performs the I/O that the steps since the last flush require.
func (o *owner) flush() {
	l := o.l
	o.confirm()
	o.core.Replicate()
	out := o.core.Take()
	l.storage.mark.Store(o.core.Commit())
	if len(out.Frames) > 0 {
		for i := range out.Frames {
			if out.Frames[i].Kind == core.FrameEntry {
				o.sinceImage += out.Frames[i].Entry.Size()
			}
		}
		if o.carry && o.carryBatch == 0 {
			o.carryBatch = out.Batch
		}
		if err := l.storage.write(out.Batch, out.Frames); err != nil {
			o.core.Halt(err)
			return
		}
	}
	if l.o.Transport != nil {
		for _, m := range out.Messages {
			l.o.Transport.Send(m)
		}
	}
	for _, r := range out.Reads {
		o.read(r)
	}
	for _, r := range out.Images {
		o.readImage(r)
	}
	if out.Store != nil {
		o.storeImage(out.Store)
	}
	o.leadership()
	if out.Installed != nil {
		o.installed(out.Installed)
	}
	o.handOver()
	o.serve()
	o.considerImage()
	o.core.Trim(o.handed)
	o.publish()
}

// leadership fails the proposals of a ballot in which this node no longer leads. They may still be committed by another leader.
func (o *owner) leadership() {
	if o.core.Role() >= RoleOpening && o.core.Promised() == o.ballot {
		return
	}
	was := o.serving
	o.fail(ErrUnknownOutcome)
	o.serving, o.working, o.barrier = false, nil, 0
	o.ballot = o.core.Promised()
	if was {
		o.give(applyItem{role: roleEnded, epoch: o.ballot.Term})
	}
}

// fail ends all proposals in flight with err. A proposal without events has certainly had no effect, so it gets ErrNotController.
func (o *owner) fail(err error) {
	for _, it := range o.inflight {
		if it.p != nil && it.p.empty {
			it.p.finish(0, ErrNotController)
			continue
		}
		it.p.finish(0, err)
	}
	for _, p := range o.unconfirmed {
		p.finish(0, ErrNotController)
	}
	o.inflight, o.unconfirmed = nil, nil
}

// handOver passes newly committed entries to the applier, with the resulting image if this node proposed them. Readers of the log see them
// first, so the entry of an applied change can always be read.
func (o *owner) handOver() {
	to := o.core.Commit()
	if to > o.l.commit.get() {
		t := o.core.CommittedTail()
		o.l.tail.Store(&t)
		o.l.commit.set(to)
	}
	for {
		if len(o.inflight) > 0 && o.inflight[0].from == o.handed && o.inflight[0].end <= to {
			joinSettings(o.inflight, to)
			o.give(o.inflight[0])
			o.handed = o.inflight[0].end
			o.inflight = o.inflight[1:]
			continue
		}
		if o.handed >= to {
			break
		}
		stop := to
		if len(o.inflight) > 0 {
			stop = min(stop, o.inflight[0].from)
		}
		entries := o.core.Committed(o.handed)
		if stop <= o.handed || int64(len(entries)) < stop-o.handed {
			o.core.Halt(fmt.Errorf("I12: committed entries from %d to %d are not in memory", o.handed, stop))
			return
		}
		o.give(applyItem{from: o.handed, end: stop, entries: entries[:stop-o.handed]})
		o.handed = stop
	}
}

// give passes an item to the applier. It blocks while the applier's queue is full.
func (o *owner) give(it applyItem) {
	select {
	case o.l.applier.items <- it:
	case <-o.l.quit:
		it.p.finish(0, ErrUnknownOutcome)
	}
}

// serve starts to accept proposals when the applier has applied all entries before them.
func (o *owner) serve() {
	if o.serving || o.core.Role() != RoleLeader || o.core.Halted() != nil {
		return
	}
	if o.barrier == 0 {
		o.barrier = o.core.Commit()
	}
	if o.l.applied.get() < o.barrier {
		return // the applier wakes the owner
	}
	if o.core.End() != o.barrier {
		o.core.Halt(fmt.Errorf("I12: entries after %d were appended before the first proposal", o.barrier))
		return
	}
	o.serving, o.working, o.hashAt = true, o.l.image.Load(), nextHash(o.core.End())
	o.found()
	o.inflight = append(o.inflight, applyItem{from: o.core.End(), end: o.core.End(), role: roleBegan, epoch: o.ballot.Term})
	o.core.Replicate()
	o.again()
}

// again makes the owner run another step, for entries that were appended outside one.
func (o *owner) again() {
	select {
	case o.l.durable <- struct{}{}:
	default:
	}
}

// found bootstraps a new cluster by appending its first entries: its voters and its ID.
func (o *owner) found() {
	g := &o.l.o.Genesis
	if o.core.Founding() {
		o.foundBy(&proposal{voters: g.Founders})
	}
	if o.working.Cluster().ID == "" && g.ClusterID != "" {
		ev := &metadata.ClusterFounded{ClusterID: g.ClusterID, MetadataVersion: g.MetadataVersion, Features: g.Features,
			Founders: g.Founders, TimestampMs: g.TimestampMs}
		o.foundBy(&proposal{events: func(*metadata.Image) ([]metadata.Event, error) { return []metadata.Event{ev}, nil }})
	}
}

func (o *owner) foundBy(p *proposal) {
	p.done = make(chan struct{})
	if o.propose(p); p.err != nil {
		o.core.Halt(fmt.Errorf("bootstrap the cluster: %w", p.err))
	}
}

// publish stores the state for Status and for readers on other goroutines.
func (o *owner) publish() {
	c, l := o.core, o.l
	last := c.Last()
	st := &Status{Self: l.o.Self, Role: c.Role(), Ballot: c.Promised(), Leader: c.Leader(), Epoch: last.Epoch, LastHash: last.Hash,
		Start: c.Start(), Commit: c.Commit(), End: last.End, Durable: c.Durable(), Snapshot: c.ImageEnd(), Fault: c.Fault(), Voters: c.VotersInForce(),
		Banned: c.Banned(), ProposalsIn: o.accepted, Contested: c.Contested()}
	if before := l.status.Load(); before != nil && before.Fault != nil && st.Fault == nil {
		l.o.Logger.Info("metadata log repaired from other members", "from", before.Fault.From, "end", st.End)
	}
	now := time.Now().UnixMilli()
	for f := range c.Followers() {
		st.Followers = append(st.Followers, o.followerStatus(f, now))
	}
	l.status.Store(st)
	if l.tail.Load() == nil {
		t := c.CommittedTail()
		l.tail.Store(&t)
	}
}

func (o *owner) followerStatus(f core.Follower, nowMs int64) FollowerStatus {
	s := FollowerStatus{Member: f.Member, Voter: f.Voter, Faulty: f.Faulty, Match: f.Match, Next: f.Next}
	tickMs := o.l.o.TickEvery.Milliseconds()
	if f.AckTicks >= 0 {
		s.LastAckMs = nowMs - f.AckTicks*tickMs
	}
	if f.CaughtUpTicks >= 0 {
		s.CaughtUpMs = nowMs - f.CaughtUpTicks*tickMs
	}
	return s
}

// read answers a member's request for old entries from the files, on a separate goroutine. A member has at most one request in flight.
func (o *owner) read(r core.ReadRequest) {
	commit := o.core.Commit()
	l := o.l
	l.wg.Add(1)
	go func() {
		defer l.wg.Done()
		entries, err := l.storage.read(r.Offset, commit, r.MaxBytes)
		if err != nil {
			l.o.Logger.Warn("cannot read metadata log for another member", "member", r.To.NodeID, "offset", r.Offset, "error", err)
		}
		l.do(func(o *owner) { o.core.EntriesRead(r, entries) })
	}()
}
