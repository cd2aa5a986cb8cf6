package core

// onInstall receives an image from a leader whose log no longer has the entries that this member lacks.
func (c *Consensus) onInstall(m *Message) {
	if m.Image == nil || !c.follow(m) {
		return
	}
	c.considerImage(&storingImage{ballot: m.Ballot, from: m.From, file: m.Image})
}

// considerImage rejects an image below the commit (M20), keeps a log that contains the image's last entry (M20), and
// otherwise asks the owner to store the image.
func (c *Consensus) considerImage(s *storingImage) {
	at := s.file.Meta.At
	own, known := c.log.at(at.End)
	switch {
	case at.End <= c.commit:
		if !s.adopt {
			c.nack(&Message{From: s.from})
		}
	case known && own == at:
		c.verified = max(c.verified, at.End)
		c.leaderCommit = max(c.leaderCommit, at.End)
		if !s.adopt {
			a := c.message(MsgAck, s.from)
			a.End, a.Faulty = at.End, c.fault >= 0
			c.hold(a)
		}
		c.followCommit()
	case c.storing == nil && c.swapped == nil:
		c.storing = s
		c.out.Store = s.file
	}
}

// ImageStored records that the image of the last Output.Store is durable, and replaces the log by it if the ballot is still the same (M19).
func (c *Consensus) ImageStored() {
	s := c.storing
	c.storing = nil
	if c.halted != nil || s == nil {
		return
	}
	if s.ballot != c.promised || s.adopt != (c.lead != nil) || c.lead != nil && c.lead.phase != RoleAdopting {
		return
	}
	at := s.file.Meta.At
	own, known := c.log.at(at.End)
	if at.End <= c.commit || known && own == at {
		c.considerImage(s)
		return
	}
	c.swap(s.file.Meta)
	if s.adopt {
		c.fetchMore()
		return
	}
	a := c.message(MsgAck, s.from)
	a.Ballot, a.End, a.Faulty = s.ballot, at.End, c.fault >= 0
	c.hold(a)
}

// swap replaces the log by an image. It writes the promise, the fault mark and the known processes again, because recovery ignores everything
// before the Reset frame (M21).
func (c *Consensus) swap(meta ImageMeta) {
	c.emit(Frame{Kind: FramePromise, Ballot: c.promised})
	c.copyDue = true
	if c.fault >= 0 {
		c.emit(Frame{Kind: FrameFault, Offset: min(c.fault, meta.At.End)})
	}
	for _, p := range c.peers {
		c.emit(Frame{Kind: FramePeer, Peer: p})
	}
	for _, p := range c.boots {
		c.emit(Frame{Kind: FrameBoot, Peer: p})
	}
	c.emit(Frame{Kind: FrameReset, At: meta.At})
	c.log = Tail{base: meta.At}
	c.lineage, c.voters = meta.Lineage[:len(meta.Lineage):len(meta.Lineage)], []VoterSet{meta.Voters}
	c.start, c.image = meta.At.End, meta.At
	c.durableEnd = min(c.durableEnd, c.commit)
	for i := range c.pending {
		c.pending[i].end = min(c.pending[i].end, c.commit)
	}
	c.verified = meta.At.End
	c.leaderCommit = max(c.leaderCommit, meta.At.End)
	c.swapped = &meta
}
