package classic

// Committer is the sender of offsets. A simple consumer or an administrator has generation -1 and no ids.
type Committer struct {
	MemberID, InstanceID string
	Generation           int32
}

// Anonymous reports whether the sender does not claim to be a member.
func (c Committer) Anonymous() bool {
	return c.Generation < 0 && c.MemberID == "" && c.InstanceID == ""
}

// AcceptCommit returns an error unless the sender may commit, and extends its session. Commits are accepted from a member of the current
// generation that has its assignment, and from a sender without a generation if the group is empty.
func (g *Group) AcceptCommit(c Committer) error {
	if c.Anonymous() && g.state != Empty {
		return ErrUnknownMember
	}
	if err := g.CheckGeneration(c); err != nil {
		return err
	}
	if g.state == CompletingRebalance { // the member has joined the generation but has no assignment yet
		return ErrRebalanceInProgress
	}
	if mem := g.members[c.MemberID]; mem != nil {
		g.touch(mem)
	}
	return nil
}

// CheckGeneration returns an error unless the sender is a member of the current generation, or has none and the group is empty.
func (g *Group) CheckGeneration(c Committer) error {
	if c.Generation < 0 && g.state == Empty {
		return nil
	}
	if err := g.check(c.MemberID, c.InstanceID); err != nil {
		return err
	}
	if c.Generation != g.generation {
		return ErrIllegalGeneration
	}
	return nil
}
