package core

import "slices"

// others returns all other members: those of SetMembers and the voters in the log.
func (c *Consensus) others() []Member {
	var all []Member
	add := func(m Member) {
		if m != c.cfg.Self && !slices.Contains(all, m) {
			all = append(all, m)
		}
	}
	for _, v := range c.voters {
		for _, m := range v.Members {
			add(m)
		}
	}
	for _, m := range c.members {
		add(m)
	}
	return all
}

// SetMembers sets the members that receive the log in addition to its voters.
func (c *Consensus) SetMembers(members []Member) {
	c.members = slices.Clone(members)
	if c.lead != nil && c.lead.phase >= RoleOpening {
		c.updateProgress()
	}
}

// Founding reports whether the log has no Voters entry yet. The first leader then appends the founders.
func (c *Consensus) Founding() bool { return len(c.voters) == 1 && c.voters[0].Offset < 0 }

// CheckVoters returns an error if the leader may not replace the voters by members now (M12, M27).
func (c *Consensus) CheckVoters(members []Member) error {
	l := c.lead
	if l == nil || l.phase != RoleLeader {
		return ErrNotController
	}
	cur := c.voters[len(c.voters)-1]
	if cur.Offset >= c.commit {
		return ErrBusy
	}
	added, removed := 0, 0
	for i, m := range members {
		if slices.Contains(members[:i], m) || slices.ContainsFunc(members[:i], func(x Member) bool { return x.NodeID == m.NodeID }) {
			return ErrVotersChange
		}
		if !cur.Has(m) {
			added++
		}
	}
	for _, m := range cur.Members {
		if !slices.Contains(members, m) {
			removed++
			if m == c.cfg.Self {
				return ErrVotersChange
			}
		}
	}
	if len(members) == 0 || added+removed > 1 {
		return ErrVotersChange
	}
	if !c.canCommit(members) {
		return ErrVotersAway
	}
	return nil
}

// canCommit reports whether a majority of the members has every committed entry and has answered recently (M27).
func (c *Consensus) canCommit(members []Member) bool {
	ready := 0
	for _, m := range members {
		if m == c.cfg.Self {
			ready++
			continue
		}
		p := c.progressOf(m)
		if p == nil || p.faulty || p.acks == 0 {
			continue
		}
		if p.match < c.commit {
			continue
		}
		if c.ticks-p.ackTick > c.cfg.GiveUpTicks {
			continue
		}
		ready++
	}
	return ready > len(members)/2
}

// ChangeVoters appends a set of voters, which takes effect at once (M11), and returns its offset.
func (c *Consensus) ChangeVoters(members []Member) (offset int64, err error) {
	if c.halted != nil {
		return 0, c.halted
	}
	if err := c.CheckVoters(members); err != nil {
		return 0, err
	}
	offset = c.log.End()
	c.extend([]NewEntry{{EntryVoters, votersPayload(members)}})
	if c.halted == nil {
		c.updateProgress()
	}
	return offset, c.halted
}
