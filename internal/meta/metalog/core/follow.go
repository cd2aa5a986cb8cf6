package core

import "slices"

// Receive handles a message from another member.
func (c *Consensus) Receive(m *Message) {
	if c.halted != nil || !c.addressed(m) || !c.hears(m) {
		return
	}
	switch m.Type {
	case MsgFence:
		c.onFence(m)
	case MsgAppend:
		c.onAppend(m)
	case MsgInstall:
		c.onInstall(m)
	case MsgFetch:
		c.onFetch(m)
	case MsgPromise:
		c.onPromise(m)
	case MsgRefuse:
		c.onRefuse(m)
	case MsgAck:
		c.onAck(m)
	case MsgNack:
		c.onNack(m)
	case MsgFetched:
		c.onFetched(m)
	}
}

// refuse answers a message of a ballot that is not accepted.
func (c *Consensus) refuse(m *Message) {
	r := c.message(MsgRefuse, m.From)
	r.Ballot, r.Promised = m.Ballot, c.promised
	c.send(r)
}

// onFence promises a ballot. The reply waits until the promise and everything that it reports are durable.
func (c *Consensus) onFence(m *Message) {
	if !c.accepts(m.Ballot) {
		c.refuse(m)
		return
	}
	c.promise(m.Ballot)
	if c.halted != nil || c.lead != nil {
		return
	}
	r := c.message(MsgPromise, m.From)
	r.Report = c.report()
	c.hold(r)
}

// report describes this member's log for a new leader.
func (c *Consensus) report() *Report {
	return &Report{Last: c.log.last(), Start: c.start, Commit: c.commit, Lineage: c.lineage, Voters: c.VotersInForce(), Fault: c.Fault()}
}

// follow accepts the ballot of an Append or Install, whose sender leads it. It reports whether the message may be handled.
func (c *Consensus) follow(m *Message) bool {
	if !c.accepts(m.Ballot) {
		c.refuse(m)
		return false
	}
	if c.lead != nil && c.lead.ballot == m.Ballot {
		return false // only this process may send under this ballot
	}
	c.promise(m.Ballot)
	if c.leader != m.Ballot.Member {
		c.leader = m.Ballot.Member
		c.out.Changed = true
	}
	return c.halted == nil
}

// onAppend appends the leader's entries if the log contains the entry before them (M8).
func (c *Consensus) onAppend(m *Message) {
	if !c.follow(m) {
		return
	}
	if !chained(m.Prev, m.Entries, m.Ballot.Term) {
		return // damaged in transit; the leader sends it again
	}
	own, known := c.log.at(m.Prev.End)
	switch {
	case !known:
		c.nack(m)
		return
	case own != m.Prev:
		if m.Prev.End <= c.commit {
			c.halt("I3: %v has another entry at %d, which is committed here", m.From, m.Prev.End-1)
			return
		}
		c.nack(m)
		return
	}
	c.takeEntries(m.Entries)
	if c.halted != nil {
		return
	}
	end := m.Prev.End + int64(len(m.Entries))
	c.verified = max(c.verified, end)
	c.leaderCommit = max(c.leaderCommit, m.Commit)
	if c.fault >= 0 && m.ToNonce == c.cfg.Nonce && c.faultUntil < 0 {
		c.faultUntil = m.LeaderEnd
	}
	a := c.message(MsgAck, m.From)
	a.End, a.Faulty = c.verified, c.fault >= 0
	c.hold(a)
	c.clearFault()
	c.followCommit()
}

// takeEntries appends entries. It skips those that the log already has and truncates at the first that differs (M9).
func (c *Consensus) takeEntries(entries []Entry) {
	c.reserve(len(entries))
	for i := range entries {
		e := &entries[i]
		if e.Offset < c.log.End() {
			own := c.log.get(e.Offset)
			if own.Hash == e.Hash {
				continue
			}
			if own.Epoch == e.Epoch {
				c.halt("I3: two entries of epoch %d at offset %d", e.Epoch, e.Offset)
				return
			}
			c.truncate(e.Offset)
		}
		if c.halted != nil {
			return
		}
		c.appendEntry(*e)
	}
}

// chained reports whether received entries follow prev in the hash chain, end with a complete proposal and have no epoch above term (M8).
func chained(prev Position, entries []Entry, term uint64) bool {
	for i := range entries {
		e := &entries[i]
		if e.Offset != prev.End || e.PrevHash != prev.Hash || e.Epoch < prev.Epoch || e.Epoch > term || !e.Type.Valid() {
			return false
		}
		prev = Position{End: e.Offset + 1, Epoch: e.Epoch, Hash: e.Hash}
	}
	return len(entries) == 0 || !entries[len(entries)-1].More
}

// nack rejects an Append. The leader continues from the commit, up to which both logs are equal.
func (c *Consensus) nack(m *Message) {
	n := c.message(MsgNack, m.From)
	n.End, n.Commit, n.Faulty = c.log.End(), max(c.commit, c.log.base.End), c.fault >= 0
	c.send(n)
}

// followCommit commits what the leader has committed, up to what is verified in this ballot and durable here (M10).
func (c *Consensus) followCommit() {
	if c.lead != nil || c.halted != nil {
		return
	}
	c.setCommit(min(c.leaderCommit, c.verified, c.durableEnd))
}

// clearFault clears the fault when the log is verified in this ballot and durable up to faultUntil (M18).
func (c *Consensus) clearFault() {
	if c.fault < 0 || c.halted != nil || c.faultUntil < 0 || c.clearing() {
		return
	}
	if min(c.verified, c.durableEnd) >= c.faultUntil {
		c.emit(Frame{Kind: FrameClear})
	}
}

// clearing reports whether a Clear frame is being written.
func (c *Consensus) clearing() bool {
	for i := range c.out.Frames {
		if c.out.Frames[i].Kind == FrameClear {
			return true
		}
	}
	return slices.ContainsFunc(c.pending, func(p pendingBatch) bool { return p.clear })
}

// onFetch sends entries to a new leader that adopts this log. Its ballot is promised, so the log does not change meanwhile.
func (c *Consensus) onFetch(m *Message) {
	if m.Ballot != c.promised || c.lead != nil {
		c.refuse(m)
		return
	}
	switch {
	case m.Offset < c.start:
		c.out.Images = append(c.out.Images, ImageRequest{To: m.From, For: MsgFetched, Ballot: m.Ballot})
	case m.Offset < c.log.base.End:
		c.out.Reads = append(c.out.Reads, ReadRequest{To: m.From, For: MsgFetched, Ballot: m.Ballot, Offset: m.Offset, MaxBytes: c.cfg.MaxAppendBytes})
	case m.Offset < c.log.End():
		r := c.message(MsgFetched, m.From)
		r.Prev, _ = c.log.at(m.Offset)
		r.Entries = c.log.Slice(m.Offset, c.log.End(), c.cfg.MaxAppendBytes)
		c.hold(r)
	}
}
