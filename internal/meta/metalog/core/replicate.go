package core

import "slices"

// progressOf returns the progress of a member, nil if there is none.
func (c *Consensus) progressOf(m Member) *progress {
	for i := range c.lead.progress {
		if c.lead.progress[i].member == m {
			return &c.lead.progress[i]
		}
	}
	return nil
}

// updateProgress adds and removes followers after a change of members or voters.
func (c *Consensus) updateProgress() {
	l := c.lead
	all := c.others()
	l.progress = slices.DeleteFunc(l.progress, func(p progress) bool { return !slices.Contains(all, p.member) })
	voters := c.VotersInForce()
	for _, m := range all {
		p := c.progressOf(m)
		if p == nil {
			l.progress = append(l.progress, progress{member: m, next: c.log.End(), sentTick: c.ticks, ackTick: c.ticks})
			p = &l.progress[len(l.progress)-1]
			for _, b := range c.peers {
				if b.Member == m {
					p.nonce = b.Nonce
				}
			}
		}
		p.voter = voters.Has(m)
	}
}

// replicate sends a member the entries that it lacks, up to the window, and a new commit without delay.
func (c *Consensus) replicate(p *progress) {
	if p.probing {
		return
	}
	for p.next < c.log.End() && p.inflight < c.cfg.WindowBytes && !p.reading {
		switch {
		case p.next < c.start:
			p.reading = true
			c.out.Images = append(c.out.Images, ImageRequest{To: p.member, For: MsgInstall, Ballot: c.promised})
		case p.next < c.log.base.End:
			p.reading = true
			c.out.Reads = append(c.out.Reads, ReadRequest{To: p.member, For: MsgAppend, Ballot: c.promised, Offset: p.next, MaxBytes: c.cfg.MaxAppendBytes})
		default:
			prev, _ := c.log.at(p.next)
			c.sendAppend(p, prev, c.log.Slice(p.next, c.log.End(), c.cfg.MaxAppendBytes))
		}
	}
	if p.commit < c.commit && p.match > p.commit && !p.reading {
		c.sendEmpty(p)
	}
}

func (c *Consensus) sendEmpty(p *progress) {
	if prev, known := c.log.at(min(p.next, c.log.End())); known {
		c.sendAppend(p, prev, nil)
	}
}

func (c *Consensus) sendAppend(p *progress, prev Position, entries []Entry) {
	m := c.message(MsgAppend, p.member)
	m.Prev, m.Entries, m.Commit, m.LeaderEnd, m.ToNonce = prev, entries, c.commit, c.log.End(), p.nonce
	for i := range entries {
		p.inflight += entries[i].Size()
	}
	p.next = prev.End + int64(len(entries))
	p.commit, p.sentTick = c.commit, c.ticks
	c.send(m)
}

// EntriesRead answers a ReadRequest. entries is empty if they can no longer be read.
func (c *Consensus) EntriesRead(r ReadRequest, entries []Entry) {
	if c.halted != nil || r.Ballot != c.promised {
		return
	}
	prev := Position{End: r.Offset, Epoch: epochBefore(c.lineage, r.Offset)}
	if len(entries) > 0 {
		prev.Hash = entries[0].PrevHash
	}
	if r.For == MsgFetched {
		if c.lead == nil && len(entries) > 0 {
			m := c.message(MsgFetched, r.To)
			m.Prev, m.Entries = prev, entries
			c.hold(m)
		}
		return
	}
	if c.lead == nil || c.lead.phase < RoleOpening {
		return
	}
	p := c.progressOf(r.To)
	if p == nil || !p.reading {
		return
	}
	p.reading = false
	if p.next == r.Offset && len(entries) > 0 {
		c.sendAppend(p, prev, entries)
		c.replicate(p)
	}
}

// ImageRead answers an ImageRequest. file is nil if no image can be read.
func (c *Consensus) ImageRead(r ImageRequest, file *ImageFile) {
	if c.halted != nil || r.Ballot != c.promised {
		return
	}
	if r.For == MsgFetched {
		if c.lead == nil && file != nil {
			m := c.message(MsgFetched, r.To)
			m.Image = file
			c.hold(m)
		}
		return
	}
	if c.lead == nil || c.lead.phase < RoleOpening {
		return
	}
	p := c.progressOf(r.To)
	if p == nil || !p.reading {
		return
	}
	p.reading = false
	if file != nil {
		c.install(p, file)
	}
}

// Install sends an image to a member whether it needs one or not. The simulator uses it to test that members reject such images.
func (c *Consensus) Install(to Member, file *ImageFile) {
	if l := c.lead; l != nil && l.phase >= RoleOpening && c.halted == nil {
		if p := c.progressOf(to); p != nil {
			c.install(p, file)
		}
	}
}

func (c *Consensus) install(p *progress, file *ImageFile) {
	m := c.message(MsgInstall, p.member)
	m.Image = file
	p.inflight += int64(len(file.Data))
	p.next = max(p.next, file.Meta.At.End)
	p.sentTick = c.ticks
	c.send(m)
}

func (c *Consensus) onAck(m *Message) {
	p := c.heard(m)
	if p == nil || m.End > c.log.End() {
		return
	}
	p.inflight = 0
	p.next = max(p.next, m.End)
	if p.faulty = m.Faulty; !m.Faulty {
		p.match = max(p.match, m.End)
	}
	if p.acks++; p.match >= c.log.End() {
		p.caughtUp, p.caughtUpTick = p.match, c.ticks
	}
	c.leadCommit()
	if c.lead != nil {
		c.replicate(p)
	}
}

// onNack continues from the follower's commit, up to which both logs are equal.
func (c *Consensus) onNack(m *Message) {
	p := c.heard(m)
	if p == nil {
		return
	}
	p.faulty = m.Faulty
	if m.Commit > c.log.End() {
		c.halt("I5: %v has committed up to %d, above this log's end", m.From, m.Commit)
		return
	}
	p.next, p.inflight, p.reading = max(m.Commit, 0), 0, false
	c.replicate(p)
}

// heard returns the progress of a reply's sender, nil if the reply is not for this leader's ballot (M6).
func (c *Consensus) heard(m *Message) *progress {
	l := c.lead
	if l == nil || l.ballot != m.Ballot || l.phase < RoleOpening {
		return nil
	}
	p := c.progressOf(m.From)
	if p == nil {
		return nil
	}
	p.nonce, p.ackTick, p.probing = m.FromNonce, c.ticks, false
	return p
}

// leadCommit commits what is durable here and on a majority of the voters in force, once that includes this epoch's first entry (M7).
func (c *Consensus) leadCommit() {
	l := c.lead
	if l == nil || c.halted != nil || l.phase < RoleOpening {
		return
	}
	to := min(c.quorumEnd(), c.durableEnd)
	if to <= c.commit || to <= l.start {
		return
	}
	before := c.commit
	for o := before; o < to; o++ {
		if o >= c.log.base.End {
			l.bytes -= c.log.get(o).Size()
		}
	}
	l.bytes = max(l.bytes, 0)
	c.setCommit(to)
	if l.phase == RoleOpening && c.commit > l.start {
		l.phase = RoleLeader
		c.out.Changed = true
	}
	for i := range l.progress {
		c.replicate(&l.progress[i])
	}
}

// quorumEnd returns the offset below which all entries are durable on a majority of the voters in force.
func (c *Consensus) quorumEnd() int64 {
	var scratch [8]int64
	voters := c.VotersInForce()
	ends := scratch[:0]
	for _, v := range voters.Members {
		end := int64(0)
		if v == c.cfg.Self {
			end = c.durableEnd
		} else if p := c.progressOf(v); p != nil {
			end = p.match
		}
		ends = append(ends, end)
	}
	slices.Sort(ends)
	return ends[len(ends)-voters.Majority()]
}

// Tick advances the core's clock by one unit of the owner's choice. It sends unanswered messages again.
func (c *Consensus) Tick() {
	if c.halted != nil {
		return
	}
	c.ticks++
	l := c.lead
	if l == nil {
		return
	}
	switch {
	case l.phase == RoleFencing:
		for _, m := range c.others() {
			if !slices.ContainsFunc(l.replies, func(r reply) bool { return r.member == m }) && c.PromiseSafe() && c.ticks%c.cfg.ResendTicks == 0 {
				c.send(c.message(MsgFence, m))
			}
		}
	case l.phase == RoleAdopting && c.ticks-l.lastTick >= c.cfg.GiveUpTicks && c.storing == nil:
		c.fence()
	case l.phase == RoleAdopting && (c.ticks-l.lastTick)%c.cfg.ResendTicks == 0 && c.log.End() < l.source.report.Last.End:
		c.fetchMore()
	case l.phase >= RoleOpening:
		for i := range l.progress {
			c.repeat(&l.progress[i])
		}
	}
}

// Settled reports whether ticks only cause heartbeats: this member does not try to lead, or all members answer and have the whole log,
// which is committed. The owner may then Skip ticks.
func (c *Consensus) Settled() bool {
	l := c.lead
	return l == nil || l.phase == RoleLeader && c.commit == c.log.End() &&
		!slices.ContainsFunc(l.progress, func(p progress) bool { return p.probing || p.match < c.commit })
}

// Skip advances the core's clock without sending anything.
func (c *Consensus) Skip(ticks int64) { c.ticks += ticks }

// repeat probes a member that does not answer, and sends the others an empty Append when nothing else was sent.
func (c *Consensus) repeat(p *progress) {
	if c.ticks-p.sentTick < c.cfg.ResendTicks {
		return
	}
	if p.ackTick < p.sentTick {
		p.probing, p.inflight, p.reading = true, 0, false
		p.next = max(p.match, c.log.base.End)
	}
	c.replicate(p)
	if c.ticks > p.sentTick && !p.reading {
		c.sendEmpty(p)
		p.sentTick = c.ticks
	}
}
