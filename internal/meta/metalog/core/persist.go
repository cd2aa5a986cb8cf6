package core

import (
	"math"
	"slices"
)

// emit adds a frame to the current batch.
func (c *Consensus) emit(f Frame) {
	f.Known = c.commit
	c.out.Frames = append(c.out.Frames, f)
}

// need returns the batch that must be durable for everything so far to be durable.
func (c *Consensus) need() int64 {
	if len(c.out.Frames) > 0 {
		return c.batch + 1
	}
	return c.batch
}

func (c *Consensus) message(t MessageType, to Member) *Message {
	return &Message{Type: t, From: c.cfg.Self, To: to, FromBoot: c.cfg.Boot, FromNonce: c.cfg.Nonce, Ballot: c.promised}
}

// maxOutbox bounds the messages that wait for the disk. Further ones are dropped, as the network may drop them.
const maxOutbox = 4096

// send sends a message that does not depend on the disk. Until the record of this process is durable, the message is still
// held back (M14).
func (c *Consensus) send(m *Message) {
	if c.booted {
		c.out.Messages = append(c.out.Messages, m)
		return
	}
	c.hold(m)
}

// PromiseSafe reports whether the promise is durable in two commits, so that damage to one of them cannot erase it (M2).
func (c *Consensus) PromiseSafe() bool { return !c.copyDue && c.done >= c.copyBatch }

// hold sends a message when everything so far is durable, the second copy of the promise included (M3).
func (c *Consensus) hold(m *Message) {
	need := max(c.need(), c.copyBatch)
	if c.copyDue {
		need = math.MaxInt64 // secondCopy sets it
	}
	if need <= c.done && c.booted {
		c.out.Messages = append(c.out.Messages, m)
		return
	}
	if len(c.outbox) >= maxOutbox {
		return
	}
	c.outbox = append(c.outbox, heldMessage{need, m})
}

// accepts reports whether a ballot may be followed: its term is higher than the promised one, or it is the promised ballot (M1).
func (c *Consensus) accepts(b Ballot) bool {
	return b.Term > c.promised.Term || b == c.promised
}

// promise accepts a ballot. It ends what was in progress for lower ones: leadership, unsent replies and the installation of an image.
func (c *Consensus) promise(b Ballot) {
	if b == c.promised {
		return
	}
	if b.Term < c.promised.Term {
		c.halt("I1: promise would decrease to %s", b)
		return
	}
	c.promised = b
	c.emit(Frame{Kind: FramePromise, Ballot: b})
	c.copyDue = true
	c.verified, c.leaderCommit, c.leader = c.commit, 0, Member{}
	c.faultUntil, c.lead, c.storing = -1, nil, nil
	c.outbox = slices.DeleteFunc(c.outbox, func(h heldMessage) bool { return h.m.Ballot != b })
	c.out.Changed = true
}

// Persisted records that all batches up to this one are durable.
func (c *Consensus) Persisted(batch int64) {
	if c.halted != nil || batch <= c.done {
		return
	}
	c.done = batch
	n := 0
	for n < len(c.pending) && c.pending[n].seq <= batch {
		c.durableEnd = c.pending[n].end
		if c.pending[n].copy && c.copyDue {
			c.secondCopy()
		}
		if c.pending[n].clear {
			c.fault = -1
		}
		n++
	}
	c.pending = append(c.pending[:0], c.pending[n:]...)
	c.booted = c.booted || c.PromiseSafe()
	n = 0
	for n < len(c.outbox) && c.outbox[n].need <= batch {
		c.out.Messages = append(c.out.Messages, c.outbox[n].m)
		n++
	}
	c.outbox = append(c.outbox[:0], c.outbox[n:]...)
	if c.swapped != nil && c.durableEnd >= c.swapped.At.End {
		c.setCommit(c.swapped.At.End) // under any ballot: an image contains committed entries only
	}
	c.clearFault()
	c.followCommit()
	c.leadPersisted()
}

// secondCopy writes the promise a second time, in a different commit than the first, which is durable now (M2).
func (c *Consensus) secondCopy() {
	c.copyDue = false
	if !c.promised.IsZero() {
		c.emit(Frame{Kind: FramePromise, Ballot: c.promised})
	}
	if c.fault >= 0 && !c.clearing() {
		c.emit(Frame{Kind: FrameFault, Offset: c.fault})
	}
	c.emit(Frame{Kind: FrameBoot, Peer: c.boots[len(c.boots)-1]})
	c.copyBatch = c.need()
	for i := range c.outbox {
		c.outbox[i].need = min(c.outbox[i].need, max(c.copyBatch, c.need()))
	}
}

// Carry writes the promise, the fault mark and the known processes again. Once PromiseSafe reports true, older files are not needed for them.
func (c *Consensus) Carry() {
	if c.halted != nil {
		return
	}
	if !c.promised.IsZero() {
		c.emit(Frame{Kind: FramePromise, Ballot: c.promised})
	}
	c.copyDue = true
	if c.fault >= 0 {
		c.emit(Frame{Kind: FrameFault, Offset: c.fault})
	}
	for _, p := range c.peers {
		c.emit(Frame{Kind: FramePeer, Peer: p})
	}
	for _, p := range c.boots {
		c.emit(Frame{Kind: FrameBoot, Peer: p})
	}
}
