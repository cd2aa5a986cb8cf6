package sim

import (
	"slices"

	replicacore "github.com/chronik-io/chronik/internal/cluster/replica/core"
)

// stream is one connection on which a leader's node pushes to a follower's. Its two ends detect a break at different times. Until then,
// data in flight may still be read.
type stream struct {
	id       int
	from, to *machine
	// Nonces of the connected processes.
	fromNonce, toNonce uint64

	sending     bool // the sender's end is open
	brokerEpoch int64
	window      replicacore.SendWindow[int]
	building    *pushFrame
	delay       replicacore.Delay

	receiving bool // the receiver's end is open
	queue     replicacore.AckQueue
	refusals  []answer
	readies   []answer
	paused    []answer // readiness that is sent after a pause (F1)
	pinged    bool
	acked     uint64

	down []*pushFrame
	up   []answer
}

// part is the part of a frame that belongs to one partition.
type part struct {
	p    int
	push replicacore.Push
	recs []rec

	producers []appended
}

type pushFrame struct {
	seq   uint64
	ping  bool
	parts []part
}

type answerKind uint8

const (
	answerAck answerKind = iota + 1
	answerRefuse
	answerReady
	answerReached
)

type answer struct {
	kind  answerKind
	seq   uint64
	p     int
	epoch int32
	r     replicacore.Refusal
	next  int64 // purge point
}

// link is a leader's state for pushing to one follower.
type link struct {
	to        int32
	probe     bool
	sentHW    int64
	sentStart int64
	sent      replicacore.Points
	after     uint64 // last frame begun when the link was created; the link's parts go into later frames
}

// dial opens a stream if the receiver is the registered process in the sender's metadata.
func (w *plane) dial(a, b *machine) {
	if a == b || !a.up || !b.up || a.session[b.id] != nil || w.cut[a.id][b.id] {
		return
	}
	im := w.imageOf(a)
	if im == nil {
		return
	}
	br := im.Broker(b.id)
	if br == nil || br.Incarnation != b.inc {
		return
	}
	w.streams++
	x := &stream{id: w.streams, from: a, to: b, fromNonce: a.nonce, toNonce: b.nonce, sending: true, receiving: true, brokerEpoch: br.Epoch}
	a.session[b.id] = x
	a.heard[b.id] = w.now
	w.open = append(w.open, x)
	w.trace("stream %d: %d to %d (broker epoch %d)", x.id, a.id, b.id, br.Epoch)
	for _, r := range a.replicas {
		if r != nil && r.leading != nil && r.linkTo(b.id) != nil {
			r.leading.Connected(b.id, x.brokerEpoch, x.window.Current(), w.now)
			r.linkTo(b.id).probe, r.linkTo(b.id).after = true, 0
		}
	}
}

// endSending closes the sender's end. Frames in flight may still arrive, answers are lost.
func (w *plane) endSending(x *stream) {
	if !x.sending {
		return
	}
	x.sending, x.up, x.building = false, nil, nil
	a := x.from
	if a.session[x.to.id] == x {
		a.session[x.to.id] = nil
		for _, r := range a.replicas {
			if r != nil && r.leading != nil {
				r.leading.Ended(x.to.id)
			}
		}
	}
	w.Some.StreamsBroken++
}

func (w *plane) endReceiving(x *stream) {
	x.receiving, x.down, x.refusals, x.readies = false, nil, nil, nil
}

// breakStream breaks a connection. Part of the data in flight is lost, and at least one end is closed immediately.
func (w *plane) breakStream(x *stream) {
	w.trace("stream %d breaks", x.id)
	x.down = x.down[:w.rng.IntN(len(x.down)+1)]
	x.up = x.up[:w.rng.IntN(len(x.up)+1)]
	switch w.rng.IntN(3) {
	case 0:
		w.endSending(x)
	case 1:
		w.endReceiving(x)
	default:
		w.endSending(x)
		w.endReceiving(x)
	}
}

// sweep removes streams with both ends closed. It closes an end whose peer has closed once all data is read.
func (w *plane) sweep() {
	kept := w.open[:0]
	for _, x := range w.open {
		if !x.receiving && x.sending && len(x.up) == 0 {
			w.endSending(x)
		}
		if !x.sending && x.receiving && len(x.down) == 0 {
			w.endReceiving(x)
		}
		if x.sending || x.receiving {
			kept = append(kept, x)
		}
	}
	clear(w.open[len(kept):])
	w.open = kept
}

// build adds one partition's part to the frame that is being built, or sends the frame.
func (w *plane) build(x *stream, limit int) {
	if !x.sending {
		return
	}
	a := x.from
	if x.building == nil {
		x.building = &pushFrame{seq: x.window.Frame()}
	}
	f := x.building
	at := w.rng.IntN(len(a.replicas))
	for i := range a.replicas {
		r := a.replicas[(at+i)%len(a.replicas)]
		if r == nil || f.has(r.p) {
			continue
		}
		if w.appendPush(f, x, r, limit) {
			break
		}
	}
}

// write sends the frame that was built, unless it is empty.
func (w *plane) write(x *stream) {
	if f := x.building; f != nil {
		x.building = nil
		if len(f.parts) > 0 && x.receiving {
			x.down = append(x.down, f)
		}
	}
}

func (f *pushFrame) has(p int) bool {
	for i := range f.parts {
		if f.parts[i].p == p {
			return true
		}
	}
	return false
}

// appendPush mirrors replica.appendPush: it adds the part for a follower, if there is anything to send.
func (w *plane) appendPush(f *pushFrame, x *stream, r *preplica, limit int) bool {
	l := r.linkTo(x.to.id)
	if l == nil || r.leading == nil || !r.leads || f.seq <= l.after {
		return false
	}
	c := r.leading
	from, reset, ok := c.Next(x.to.id)
	if !ok {
		return false
	}
	p := replicacore.Push{Leader: x.from.id, LeaderNonce: x.fromNonce, LeaderEpoch: c.Epoch(), Base: from, HighWatermark: c.HighWatermark(),
		LogStart: r.log.Start(), Reset: reset, Compacted: w.weights[pvClean] > 0}
	if c.WantsProducers(x.to.id) {
		p.Producers = []byte{} // the table itself is in the part
	}
	if p.Compacted {
		p.Points = c.Points(w.now)
		p.Points.Verbatim = r.log.verbatim
	}
	if w.o.Bugs&bugStartNotPushed != 0 {
		l.sentStart = p.LogStart
	}
	if from >= r.log.End() && !l.probe && !reset && p.HighWatermark <= l.sentHW && p.LogStart <= l.sentStart && p.Producers == nil && !p.Points.Differ(l.sent) {
		return false
	}
	if from > r.log.End() {
		w.fail("node %d pushes partition %d from %d, its log ends at %d", x.from.id, r.p, from, r.log.End())
		return false
	}
	p.PrevEpoch = c.PrevEpoch(from)
	recs := r.log.recs[from-r.log.start:]
	recs = append([]rec(nil), recs[:min(len(recs), limit)]...)
	if w.o.Bugs&bugGapOverEpochs != 0 {
		for i := 1; i < len(recs); i++ {
			if recs[i].gap() && recs[i-1].gap() {
				recs[i].epoch = recs[i-1].epoch
			}
		}
	}
	next := from + int64(len(recs))
	c.Sent(x.to.id, &p, next, f.seq)
	l.probe, l.sentHW, l.sentStart, l.sent = false, p.HighWatermark, p.LogStart, p.Points
	x.window.Sent(r.p, p.LeaderEpoch, next)
	if len(recs) > 0 {
		x.delay.Begin(f.seq, w.now)
	}
	pt := part{p: r.p, push: p, recs: recs}
	if p.Producers != nil {
		pt.producers = slices.Clone(r.log.producers)
	}
	f.parts = append(f.parts, pt)
	w.trace("node %d pushes %d/%d to %d: frame %d epoch %d prev %d base %d n %d hw %d start %d reset %v", x.from.id, x.id, r.p, x.to.id, f.seq, p.LeaderEpoch,
		p.PrevEpoch, p.Base, len(recs), p.HighWatermark, p.LogStart, reset)
	return true
}

// take makes the receiver handle one frame.
func (w *plane) take(x *stream) {
	if !x.receiving || len(x.down) == 0 {
		return
	}
	f := x.down[0]
	x.down = x.down[1:]
	if f.ping {
		x.pinged = true
		return
	}
	x.queue.Begin(f.seq)
	for i := range f.parts {
		pt := &f.parts[i]
		refusal, ok := w.receive(x, pt)
		if !ok {
			return
		}
		if refusal != nil {
			w.Some.Refused++
			w.trace("node %d refuses %d/%d frame %d: %+v", x.to.id, x.id, pt.p, f.seq, *refusal)
			x.refusals = append(x.refusals, answer{kind: answerRefuse, seq: f.seq, p: pt.p, r: *refusal})
		}
	}
	x.queue.Received(x.to.wal.last)
}

// answer sends refusals, then the acks that they must precede, then readiness.
func (w *plane) answer(x *stream) {
	if !x.receiving {
		return
	}
	upTo, ok := x.queue.Durable(x.to.wal.durable)
	ok = ok || x.pinged
	x.acked = max(x.acked, upTo)
	if x.sending {
		x.up = append(x.up, x.refusals...)
		if ok {
			x.up = append(x.up, answer{kind: answerAck, seq: x.acked})
		}
		for _, an := range x.readies { // uses the current state, which includes everything acked
			if f := x.to.replicas[an.p]; f != nil && f.following != nil && x.to.registered && f.view.Leader == x.from.id {
				an.epoch, an.r = f.view.LeaderEpoch, f.following.Ready()
				x.up = append(x.up, an)
			}
		}
	}
	x.refusals, x.readies, x.pinged = nil, nil, false
}

// announce refuses all received pushes of a partition that are not acked yet, and reports to its new leader that the follower is ready.
func (w *plane) announce(r *preplica, v *replicacore.View) {
	for _, x := range w.open {
		if x.to != r.m || !x.receiving {
			continue
		}
		if x.queue.Last() > 0 {
			x.refusals = append(x.refusals, answer{kind: answerRefuse, seq: x.queue.Last(), p: r.p, r: replicacore.Refusal{NotReady: true}})
		}
		if x.from.id == v.Leader {
			x.readies = append(x.readies, answer{kind: answerReady, p: r.p})
		}
	}
}

// hear makes the sender handle one answer.
func (w *plane) hear(x *stream) {
	if !x.sending || len(x.up) == 0 {
		return
	}
	an := x.up[0]
	x.up = x.up[1:]
	a := x.from
	a.heard[x.to.id] = w.now
	switch an.kind {
	case answerAck:
		w.hearAck(x, an.seq)
	case answerRefuse:
		r := a.replicas[an.p]
		if r == nil || r.leading == nil || r.linkTo(x.to.id) == nil || a.session[x.to.id] != x {
			return
		}
		x.window.Refused(an.seq, an.p)
		r.leading.Refused(x.to.id, x.brokerEpoch, an.seq, an.r, x.window.Current(), w.now)
		w.reported(r, x, &an.r)
		r.linkTo(x.to.id).probe = true
	case answerReady:
		r := a.replicas[an.p]
		if r == nil || r.leading == nil || r.linkTo(x.to.id) == nil || a.session[x.to.id] != x {
			return
		}
		w.Some.Ready++
		r.leading.Ready(x.to.id, x.brokerEpoch, an.epoch, an.r, x.window.Current(), w.now)
		if an.epoch == r.leading.Epoch() { // a replica that was added again in a later epoch lacks what it had acked before
			w.reported(r, x, &an.r)
		}
		r.linkTo(x.to.id).probe = true
	case answerReached:
		if r := a.replicas[an.p]; r != nil && r.leading != nil && a.session[x.to.id] == x {
			r.leading.Reached(x.to.id, an.epoch, an.next)
		}
	}
}

func (w *plane) hearAck(x *stream, upTo uint64) {
	a := x.from
	x.delay.Done(upTo, w.now)
	ok := x.window.Acked(upTo, func(p int, epoch int32, end int64) {
		r := a.replicas[p]
		if r == nil || r.leading == nil || w.failure != "" {
			return
		}
		w.checkAck(r, x, epoch, end)
		r.leading.Ack(x.to.id, x.brokerEpoch, epoch, end, w.now)
		w.advance(r)
		w.stepHandOver(r)
	})
	for _, r := range a.replicas {
		if r != nil && r.leading != nil && a.session[x.to.id] == x {
			r.leading.AckedProducers(x.to.id, upTo)
		}
	}
	if !ok {
		w.fail("node %d hears an ack of frame %d on stream %d, which was not sent", a.id, upTo, x.id)
	}
}
