package flowsim

import (
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/flow"
)

// These are as in package replica.
const (
	frameBytes     = mib
	turnBytes      = 256 * kib
	wholeBytes     = frameBytes + turnBytes
	pingEvery      = 300 * time.Millisecond
	receivingEvery = 100 * time.Millisecond
)

// link is a partition's state for one follower.
type link struct {
	p       *partition
	to      *follower
	queued  bool
	unsent  []*batch
	unacked []share
}

func (l *link) unsentBytes() (n int64) {
	for _, b := range l.unsent {
		n += b.bytes
	}
	return n
}

// frame is a push, a piece, or a ping if it has no bytes.
type frame struct {
	bytes   int64
	stored  int64 // what the follower writes to its disk
	batches []*batch
	pieceOf *partition
	entry   flow.Entry
}

// follower is another node, with the leader's stream to it.
type follower struct {
	w  *world
	id int32

	// The leader's side.
	queue      flow.Queue
	stream     flow.Window
	dirty      []*link
	backlog    flow.Backlog[*link]
	awake      bool
	large      *link // whose batch is being sent in pieces
	piecesSent int64
	heardMs    int64

	// The link and the follower's side.
	busyUntil   time.Duration // of the link
	delivered   int64         // bytes of all frames that have arrived
	silentUntil time.Duration // the process does not run until then
	held        []func()      // what it does when it runs again
	ownDisk     disk
}

func (w *world) newFollower(id int32) *follower {
	f := &follower{w: w, id: id, queue: flow.Queue{Follower: true}, heardMs: w.nowMs(), ownDisk: disk{w: w}}
	w.every(pingEvery, func() { f.transmit(&frame{}) })
	return f
}

func (f *follower) beginFault() {
	w := f.w
	w.trace("%s", w.fault)
	switch w.fault {
	case dies:
		f.silentUntil = time.Hour
	case pauses:
		f.silentUntil = w.now + pauseFor
		w.after(pauseFor, func() {
			for _, do := range f.held {
				do()
			}
		})
	case diskHangs:
		f.ownDisk.hangs = true
	}
}

func (f *follower) mark(l *link) {
	if !l.queued {
		l.queued = true
		f.dirty = append(f.dirty, l)
	}
	f.wake()
}

func (f *follower) wake() {
	if !f.awake {
		f.awake = true
		f.w.after(0, f.round)
	}
}

func (f *follower) room() int64 { return flow.StreamRoom(&f.stream, f.queue.Shared(f.w.now)) }

// round is pusher.round of package replica. The socket takes any number of bytes.
func (f *follower) round() {
	f.awake = false
	links, next := f.dirty, &frame{}
	f.dirty = nil
	hasRoom := func() bool { return next.bytes < f.room() }
	pieceIsDue := hasRoom()
	for _, l := range links {
		if n := l.unsentBytes(); (f.backlog.Len() > 0 || !hasRoom()) && n > flow.SmallBacklog {
			f.w.seen["a partition joins the backlog"]++
			f.backlog.Add(l, n)
			continue
		}
		f.add(next, l)
		if next.bytes >= frameBytes {
			f.send(next)
			next = &frame{}
		}
	}
	for f.backlog.Len() > 0 && hasRoom() && next.bytes < frameBytes {
		f.add(next, f.backlog.Next())
	}
	f.send(next)
	if f.large != nil && pieceIsDue {
		f.sendPiece()
	}
	if (f.backlog.Len() > 0 || f.large != nil) && f.room() > 0 {
		f.wake()
	}
}

// add gives a link one turn: turnBytes, or one batch.
func (f *follower) add(to *frame, l *link) {
	if f.large == l {
		return
	}
	l.queued = false
	for taken := int64(0); len(l.unsent) > 0; l.unsent = l.unsent[1:] {
		b := l.unsent[0]
		if taken > 0 && taken+b.bytes > turnBytes {
			f.mark(l)
			return
		}
		if b.bytes > wholeBytes && f.w.run.Mistake != "large-batch-sent-whole" {
			f.large, f.piecesSent = l, 0 // only one writer has such batches
			return
		}
		taken += b.bytes
		to.bytes += b.bytes
		to.stored += b.bytes
		to.batches = append(to.batches, b)
	}
}

func (f *follower) sendPiece() {
	l := f.large
	b := l.unsent[0]
	n := min(turnBytes, b.bytes-f.piecesSent)
	f.piecesSent += n
	f.send(&frame{bytes: n, pieceOf: l.p})
	if f.piecesSent == b.bytes {
		f.w.seen["a batch is sent in pieces"]++
		f.send(&frame{bytes: 1, stored: b.bytes, batches: []*batch{b}})
		l.unsent = l.unsent[1:]
		f.large = nil
		f.backlog.Add(l, 0)
	}
}

func (f *follower) send(x *frame) {
	if x.bytes > 0 {
		x.entry = f.stream.Add(x.bytes, f.w.now)
		f.transmit(x)
	}
}

// transmit puts a frame on the link, behind those that are there.
func (f *follower) transmit(x *frame) {
	w := f.w
	begins := max(f.busyUntil, w.now) - w.now
	took := w.link.transfer(x.bytes)
	f.busyUntil = w.now + begins + took
	for at := receivingEvery; at < took && w.run.Mistake != "silent-while-receiving"; at += receivingEvery {
		w.after(begins+at+w.link.latency, func() {
			f.whenRunning(func() { f.answer(f.progress) })
		})
	}
	w.after(begins+took+w.link.latency, func() {
		f.delivered += x.bytes
		f.whenRunning(func() { f.receive(x) })
	})
}

func (f *follower) whenRunning(do func()) {
	if f.w.now < f.silentUntil {
		f.held = append(f.held, do)
		return
	}
	do()
}

func (f *follower) receive(x *frame) {
	w := f.w
	acknowledge := func() {
		f.whenRunning(func() { f.answer(func() { f.acked(x) }) })
	}
	switch {
	case x.bytes == 0 && w.run.Mistake == "ping-is-progress":
		f.answer(f.progress)
	case x.bytes == 0:
		f.answer(func() {})
	case x.pieceOf != nil && w.run.Mistake == "piece-acked-on-arrival":
		acknowledge()
	default:
		for _, b := range x.batches {
			w.checkLinkAhead(b, f)
		}
		f.ownDisk.write(x.stored, acknowledge)
	}
}

// answer sends a frame to the leader, which then does something.
func (f *follower) answer(do func()) {
	f.w.after(f.w.link.latency, func() {
		f.heardMs = f.w.nowMs()
		do()
	})
}

func (f *follower) progress() { f.queue.Progress(f.w.now) }

func (f *follower) acked(x *frame) {
	w := f.w
	f.progress()
	f.stream.Complete(x.entry, w.now)
	if x.pieceOf != nil {
		x.pieceOf.leader.Receiving(f.id, 1, w.nowMs())
	} else {
		f.stream.MeasureLatency(x.entry, w.now)
	}
	for _, b := range x.batches {
		b.p.leader.Ack(f.id, 1, 0, b.end, w.nowMs())
		w.settle(b.p)
	}
	f.wake()
}
