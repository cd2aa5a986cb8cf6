package flowsim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/cluster/replica/flow"
	"github.com/chronik-io/chronik/internal/testkit/sim/events"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

// world is the leader's node, with its followers and clients.
type world struct {
	plan
	run     seeds.Run
	rng     *rand.Rand
	now     time.Duration
	events  events.Queue[time.Duration]
	failure string
	seen    map[string]int

	gate       flow.Gate
	diskQueue  flow.Queue
	ownDisk    disk
	followers  [5]*follower // by id
	partitions []*partition
	writers    []*writer
}

func (w *world) after(d time.Duration, do func()) { w.events.Add(w.now+d, do) }

// every repeats a step until the end of the run.
func (w *world) every(d time.Duration, do func()) {
	w.after(d, func() {
		do()
		w.every(d, do)
	})
}

// nowMs is the time for package core, which never begins at zero.
func (w *world) nowMs() int64 { return 1e6 + w.now.Milliseconds() }

func (w *world) fail(format string, args ...any) {
	if w.failure == "" {
		w.failure = fmt.Sprintf("at %v: ", w.now) + fmt.Sprintf(format, args...)
	}
}

func (w *world) trace(format string, args ...any) {
	if w.run.Trace != nil {
		w.run.Trace("%v: "+format, append([]any{w.now}, args...)...)
	}
}

// commitBytes limits a commit, except for one larger batch.
const commitBytes = mib

// disk commits in groups: what is written during one commit forms the next.
type disk struct {
	w       *world
	hangs   bool
	busy    bool
	waiting []diskWrite
	durable int64 // all bytes so far
}

type diskWrite struct {
	bytes   int64
	durable func()
}

func (d *disk) write(n int64, durable func()) {
	d.waiting = append(d.waiting, diskWrite{n, durable})
	d.commit()
}

func (d *disk) commit() {
	if d.busy || len(d.waiting) == 0 {
		return
	}
	n, bytes := 1, d.waiting[0].bytes
	for ; n < len(d.waiting) && bytes+d.waiting[n].bytes <= commitBytes; n++ {
		bytes += d.waiting[n].bytes
	}
	writes := d.waiting[:n]
	d.waiting = d.waiting[n:]
	d.busy = true
	took := d.w.disk.transfer(bytes)
	if bytes > 0 {
		took += d.w.disk.latency + time.Duration(d.w.rng.Int64N(int64(d.w.disk.latency/4)))
	}
	d.w.after(took, func() {
		if d.hangs {
			return
		}
		d.busy = false
		d.durable += bytes
		for _, write := range writes {
			write.durable()
		}
		d.commit()
	})
}

// partition is a log with its leader's state. It implements core.Lineage, with one leader epoch.
type partition struct {
	id       int
	end      int64
	view     *core.View
	leader   *core.Leader
	links    []*link
	unsynced []share
	awaiting []*batch // for the high watermark
}

func (p *partition) Start() int64                  { return 0 }
func (p *partition) End() int64                    { return p.end }
func (p *partition) EpochAt(int64) (int32, bool)   { return 0, true }
func (p *partition) EpochEnd(int32) (int32, int64) { return 0, p.end }

// share is a batch in one of its ticket's queues.
type share struct {
	b     *batch
	queue int
}

func (w *world) newPartition(followers []int32) *partition {
	p := &partition{id: len(w.partitions)}
	p.view = &core.View{Leader: leaderID, ISR: append([]int32{leaderID}, followers...), MinISR: 2}
	for _, id := range p.view.ISR {
		p.view.Members = append(p.view.Members, core.Member{ID: id, BrokerEpoch: 1})
	}
	p.leader = core.NewLeader(leaderID, p.view, p, 0, 0, w.nowMs())
	for _, id := range followers {
		p.leader.Connected(id, 1, 0, w.nowMs())
		p.leader.Ack(id, 1, 0, 0, w.nowMs())
		p.links = append(p.links, &link{p: p, to: w.followers[id]})
	}
	w.partitions = append(w.partitions, p)
	return p
}

// request asks for the admission of a batch, as replica.RequestTurn does.
func (w *world) request(b *batch) {
	b.ticket = flow.Ticket{Writer: &b.writer.account, Topic: b.writer.topic, Bytes: b.bytes, Following: b.following, Owner: b}
	b.ticket.Use(&w.diskQueue)
	for _, l := range b.p.links {
		if b.p.leader.Paces(l.to.id) {
			b.ticket.Use(&l.to.queue)
			b.links = append(b.links, l)
		}
	}
	b.requestedAt = w.now
	if w.gate.Request(&b.ticket, w.now) {
		w.append(b)
	}
	w.admit()
	if w.gate.Waiting() > 0 {
		w.seen["a batch waits"]++
	}
}

// admit appends the waiting batches that have room.
func (w *world) admit() {
	w.gate.Admit(w.now, func(t *flow.Ticket) {
		w.after(0, func() { w.append(t.Owner.(*batch)) })
	})
}

func (w *world) append(b *batch) {
	w.checkWait(b)
	p := b.p
	p.end += b.bytes
	b.end = p.end
	b.appendedAt = w.now
	p.unsynced = append(p.unsynced, share{b, 0})
	for i, l := range b.links {
		l.unacked = append(l.unacked, share{b, i + 1})
	}
	if b.writer.acksAll {
		p.awaiting = append(p.awaiting, b)
	}
	w.ownDisk.write(b.bytes, func() {
		p.leader.Durable(b.end)
		w.checkDiskAhead(b)
		if !b.writer.acksAll {
			b.writer.answered(b)
		}
		w.settle(p)
	})
	for _, l := range p.links {
		l.unsent = append(l.unsent, b)
		l.to.mark(l)
	}
	b.writer.appended(b)
}

// settle releases what has left its queues, as replica.settleTurns does, and answers what is committed.
func (w *world) settle(p *partition) {
	release := func(shares []share, upTo int64, durable bool) []share {
		for len(shares) > 0 && shares[0].b.end <= upTo {
			shares[0].b.ticket.Release(shares[0].queue, durable, w.now)
			shares = shares[1:]
		}
		return shares
	}
	p.unsynced = release(p.unsynced, p.leader.DurableEnd(), true)
	for _, l := range p.links {
		switch {
		case w.run.Mistake == "released-when-durable-here":
			l.unacked = release(l.unacked, p.leader.DurableEnd(), true)
		case p.leader.Paces(l.to.id):
			l.unacked = release(l.unacked, p.leader.Progress(l.to.id).Match, true)
		default:
			l.unacked = release(l.unacked, p.end, false)
		}
	}
	w.admit()
	p.leader.Advance()
	for len(p.awaiting) > 0 && p.awaiting[0].end <= p.leader.HighWatermark() {
		b := p.awaiting[0]
		p.awaiting = p.awaiting[1:]
		b.writer.answered(b)
	}
}

// tick checks the ISRs. The controller accepts every change at once.
func (w *world) tick() {
	first := &w.followers[2].queue
	w.trace("in flight of the window, in KiB: disk %d of %d, node 2 %d of %d; %d batches wait",
		w.diskQueue.InFlight()/kib, w.diskQueue.Limit(w.now)/kib, first.InFlight()/kib, first.Limit(w.now)/kib, w.gate.Waiting())
	for _, p := range w.partitions {
		for _, l := range p.links {
			p.leader.Heard(l.to.id, l.to.heardMs, w.nowMs())
		}
		if proposal := p.leader.Propose(w.nowMs()); proposal != nil {
			w.trace("partition %d has the ISR %v", p.id, proposal.ISR)
			w.checkISR(p, proposal.ISR)
			view := *p.view
			view.ISR = slices.Clone(proposal.ISR)
			view.PartitionEpoch++
			p.view = &view
			p.leader.Follow(p.view, w.nowMs())
			w.settle(p)
		}
		w.checkHanging(p)
	}
}

// simulate performs one run.
func simulate(run seeds.Run) (failure string, seen map[string]int) {
	w := &world{run: run, rng: rand.New(rand.NewPCG(run.Seed, 65)), seen: map[string]int{}}
	w.plan = newPlan(w.rng)
	w.seen[w.profile]++
	w.seen[string(w.fault)]++
	w.trace("%+v", w.plan)
	w.ownDisk.w = w
	for id := int32(2); id <= 4; id++ {
		w.followers[id] = w.newFollower(id)
	}
	w.startWriters()
	w.every(100*time.Millisecond, w.tick)
	w.every(50*time.Millisecond, w.admit)
	w.after(faultAt, w.checkRates)
	w.after(faultAt, w.checkSteady)
	w.after(stopAt, w.checkSteady)
	w.after(faultAt, w.followers[faultyID].beginFault)
	for w.failure == "" && (w.now < stopAt || !w.drained()) {
		var do func()
		w.now, do = w.events.Pop()
		do()
		if w.now > stopAt+drainWithin {
			w.fail("batches are still waiting or in flight: %d in the line", w.gate.Waiting())
		}
	}
	return w.failure, w.seen
}
