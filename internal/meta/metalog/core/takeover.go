package core

import "slices"

// generation is how far a takeover raises the term. The former voters may have used terms that this member has not seen. If one of them
// occurred again, entries of the same epoch and offset could differ (I3).
const generation = 1 << 20

// TakeOver makes this member the only voter, although no majority has agreed, and returns the new epoch (G21). It is for a member whose
// process does not run, when a majority of the voters is lost permanently. Call CommitAlone when the entries are durable.
//
// The epoch begins with one group that contains the changes of the voters, one by one, because every member verifies them. groups follow.
// The promise comes last: without the entries it would only keep this member from following the former voters.
func (c *Consensus) TakeOver(groups [][]NewEntry) (epoch uint64, err error) {
	b := Ballot{Term: c.promised.Term + generation, Member: c.cfg.Self, Nonce: c.cfg.Nonce}
	first := []NewEntry{{EntryEpochStart, AppendBallot(nil, b)}}
	voters := c.VotersInForce().Members
	if !slices.Contains(voters, c.cfg.Self) {
		voters = append(slices.Clone(voters), c.cfg.Self)
		first = append(first, NewEntry{EntryVoters, votersPayload(voters)})
	}
	for len(voters) > 1 {
		i := slices.IndexFunc(voters, func(m Member) bool { return m != c.cfg.Self })
		voters = slices.Delete(slices.Clone(voters), i, i+1)
		first = append(first, NewEntry{EntryVoters, votersPayload(voters)})
	}
	for _, entries := range append([][]NewEntry{first}, groups...) {
		for i, n := range entries {
			last := c.log.last()
			e := Entry{Type: n.Type, Epoch: b.Term, Offset: last.End, PrevHash: last.Hash, More: i+1 < len(entries), Payload: n.Payload}
			e.Hash = EntryHash(&e)
			c.appendEntry(e)
		}
	}
	if c.fault >= 0 { // no remaining member has the entries that may be lost
		c.fault = -1
		c.emit(Frame{Kind: FrameClear})
	}
	c.promise(b)
	return b.Term, c.halted
}

// CommitAlone commits everything that is durable, if this member is the only voter.
func (c *Consensus) CommitAlone() {
	if v := c.VotersInForce(); c.halted == nil && len(v.Members) == 1 && v.Members[0] == c.cfg.Self && c.fault < 0 {
		c.setCommit(c.durableEnd)
	}
}
