package core

import "slices"

// lead is the state of a member that leads or tries to. It is valid for one ballot.
type lead struct {
	ballot   Ballot
	phase    Role
	selfNeed int64 // the batch that makes this member's promise and log durable
	replies  []reply
	source   reply // of the member whose log is adopted
	lastTick int64 // the last progress
	start    int64 // offset of the EpochStart
	progress []progress
	bytes    int64 // size of the uncommitted entries

	contested bool // a member has promised another ballot of this term
}

type reply struct {
	member Member
	report *Report
}

// progress is the state of replication to one member.
type progress struct {
	member   Member
	voter    bool
	faulty   bool
	match    int64
	next     int64
	inflight int64 // bytes sent and not acknowledged
	commit   int64 // the commit sent last
	nonce    uint64
	reading  bool
	probing  bool // the member does not answer; only empty Appends are sent
	sentTick int64
	ackTick  int64
	acks     int64

	caughtUp     int64 // match when it last was the leader's end
	caughtUpTick int64
}

// Claim tries to lead in a term. It does nothing if this member has promised that term or a higher one to any member, including itself
// (M4), or if it may have lost entries (M16).
func (c *Consensus) Claim(term uint64) {
	if c.halted != nil || c.fault >= 0 || term <= c.promised.Term {
		return
	}
	b := Ballot{Term: term, Member: c.cfg.Self, Nonce: c.cfg.Nonce}
	c.promise(b)
	c.lead = &lead{ballot: b, lastTick: c.ticks}
	c.fence()
}

// fence asks all members for a promise and a report of their log.
func (c *Consensus) fence() {
	l := c.lead
	l.phase, l.replies, l.selfNeed, l.lastTick = RoleFencing, nil, c.need(), c.ticks
	c.out.Changed = true
	for _, m := range c.others() {
		c.hold(c.message(MsgFence, m))
	}
	c.leadPersisted()
}

// leadPersisted continues when this member's own promise and log are durable.
func (c *Consensus) leadPersisted() {
	l := c.lead
	if l == nil || c.halted != nil || c.done < l.selfNeed || !c.PromiseSafe() {
		return
	}
	switch l.phase {
	case RoleFencing:
		if !slices.ContainsFunc(l.replies, func(r reply) bool { return r.member == c.cfg.Self }) {
			l.replies = append(l.replies, reply{member: c.cfg.Self, report: c.report()})
		}
		c.adopt()
	case RoleAdopting:
		if c.log.End() == l.source.report.Last.End && c.durableEnd == c.log.End() {
			c.open()
		}
	case RoleOpening, RoleLeader:
		c.leadCommit()
	}
}

// onPromise counts a promise for this leader's ballot.
func (c *Consensus) onPromise(m *Message) {
	l := c.lead
	if l == nil || l.ballot != m.Ballot || m.Report == nil {
		return
	}
	if l.phase >= RoleOpening {
		if p := c.progressOf(m.From); p != nil {
			p.nonce = m.FromNonce
		}
		return
	}
	if l.phase != RoleFencing {
		return
	}
	r := reply{member: m.From, report: m.Report}
	if i := slices.IndexFunc(l.replies, func(x reply) bool { return x.member == m.From }); i >= 0 {
		l.replies[i] = r
	} else {
		l.replies = append(l.replies, r)
	}
	c.leadPersisted()
}

// onRefuse stops leading if another member has promised a higher term.
func (c *Consensus) onRefuse(m *Message) {
	l := c.lead
	switch {
	case l == nil || l.ballot != m.Ballot:
	case m.Promised.Term > l.ballot.Term:
		c.lead = nil
		c.out.Changed = true
	case m.Promised.Term == l.ballot.Term && m.Promised != l.ballot:
		l.contested = true
	}
}

// better reports whether a's log is better than b's: by the epoch of the last entry, then by length (M5).
func better(a, b reply) bool {
	if a.report.Last.Epoch != b.report.Last.Epoch {
		return a.report.Last.Epoch > b.report.Last.Epoch
	}
	return a.report.Last.End > b.report.Last.End
}

// adopt chooses the best log among the replies if a majority of the voters in that log has replied (M5, M6).
func (c *Consensus) adopt() {
	l := c.lead
	best := -1
	for i, r := range l.replies {
		if r.report.Fault == nil && (best < 0 || better(r, l.replies[best])) {
			best = i
		}
	}
	if best < 0 {
		return
	}
	src := l.replies[best]
	voters, count := src.report.Voters, 0
	for _, r := range l.replies {
		if r.report.Fault == nil && voters.Has(r.member) {
			count++
		}
	}
	if count < voters.Majority() {
		return
	}
	l.source, l.phase, l.lastTick = src, RoleAdopting, c.ticks
	c.out.Changed = true
	own := c.log.last()
	if own.End == src.report.Last.End && own.Epoch == src.report.Last.Epoch {
		if own.Hash != src.report.Last.Hash {
			c.halt("I3: %v has another entry of epoch %d at offset %d", src.member, own.Epoch, own.End-1)
			return
		}
		c.open()
		return
	}
	fork := lineageFork(c.lineage, own.End, src.report.Lineage, src.report.Last.End)
	if fork < c.commit {
		c.halt("I5: the best log, of %v, differs from offset %d on, below the commit", src.member, fork)
		return
	}
	c.truncate(fork)
	if c.halted == nil {
		c.fetchMore()
	}
}

// fetchMore requests the rest of the adopted log. When the log is complete, the epoch opens as soon as it is durable.
func (c *Consensus) fetchMore() {
	l := c.lead
	if c.log.End() >= l.source.report.Last.End {
		if c.log.last() != l.source.report.Last {
			c.halt("I3: the log adopted from %v does not end as it was reported", l.source.member)
			return
		}
		l.selfNeed = c.need()
		c.leadPersisted()
		return
	}
	m := c.message(MsgFetch, l.source.member)
	m.Offset, m.MaxBytes = c.log.End(), int32(min(c.cfg.MaxAppendBytes, 1<<30))
	c.send(m)
}

// onFetched appends entries of the adopted log.
func (c *Consensus) onFetched(m *Message) {
	l := c.lead
	if l == nil || l.ballot != m.Ballot || l.phase != RoleAdopting || m.From != l.source.member {
		return
	}
	if m.Image != nil {
		l.lastTick = c.ticks
		c.considerImage(&storingImage{ballot: m.Ballot, from: m.From, file: m.Image, adopt: true})
		return
	}
	if m.Prev.End != c.log.End() || len(m.Entries) == 0 || !chained(m.Prev, m.Entries, l.ballot.Term) {
		return // a duplicate, or damaged in transit
	}
	if m.Prev != c.log.last() {
		c.halt("I3: %v has a different entry at offset %d, although the epochs match", m.From, m.Prev.End-1)
		return
	}
	for i := range m.Entries {
		c.appendEntry(m.Entries[i])
		if c.halted != nil {
			return
		}
	}
	l.lastTick = c.ticks
	c.fetchMore()
}

// open appends the EpochStart. The leader serves nothing before that entry is committed (M7).
func (c *Consensus) open() {
	l := c.lead
	c.verified = c.log.End()
	l.phase, l.start = RoleOpening, c.log.End()
	c.leader = c.cfg.Self
	c.out.Changed = true
	c.extend([]NewEntry{{EntryEpochStart, AppendBallot(nil, l.ballot)}})
	if c.halted != nil {
		return
	}
	c.updateProgress()
	for i := range l.progress {
		p := &l.progress[i]
		for _, r := range l.replies {
			if r.member == p.member {
				p.next = max(lineageFork(c.lineage, l.start, r.report.Lineage, r.report.Last.End), r.report.Commit)
			}
		}
		c.replicate(p)
	}
	c.leadPersisted()
}

// extend appends new entries of this leader's epoch as one group.
func (c *Consensus) extend(entries []NewEntry) {
	c.reserve(len(entries))
	for i, n := range entries {
		last := c.log.last()
		e := Entry{Type: n.Type, Epoch: c.lead.ballot.Term, Offset: last.End, PrevHash: last.Hash, More: i+1 < len(entries), Payload: n.Payload}
		e.Hash = EntryHash(&e)
		c.lead.bytes += e.Size()
		c.appendEntry(e)
		if c.halted != nil {
			return
		}
	}
	c.verified = c.log.End()
	c.lead.selfNeed = c.need()
}

// Propose appends entries as one group and returns the offset of the first. With ErrNotController and ErrBusy nothing was appended.
func (c *Consensus) Propose(entries []NewEntry) (first int64, err error) {
	l := c.lead
	switch {
	case c.halted != nil:
		return 0, c.halted
	case l == nil || l.phase != RoleLeader:
		return 0, ErrNotController
	case l.bytes > c.cfg.MaxUncommittedBytes:
		return 0, ErrBusy
	}
	first = c.log.End()
	c.extend(entries)
	return first, c.halted
}

// Replicate sends new entries to the other members. Call it once after a batch of proposals.
func (c *Consensus) Replicate() {
	if l := c.lead; l != nil && l.phase >= RoleOpening {
		for i := range l.progress {
			c.replicate(&l.progress[i])
		}
		c.leadPersisted()
	}
}
