package core

import "iter"

// Promised returns the ballot promised last.
func (c *Consensus) Promised() Ballot { return c.promised }

// Leader returns the leader of the promised ballot, zero if it is not known yet.
func (c *Consensus) Leader() Member { return c.leader }

// Commit returns the offset after the last committed entry.
func (c *Consensus) Commit() int64 { return c.commit }

// End returns the offset after the last entry.
func (c *Consensus) End() int64 { return c.log.End() }

// Durable returns the offset after the last durable entry.
func (c *Consensus) Durable() int64 { return c.durableEnd }

// Last returns the position after the last entry.
func (c *Consensus) Last() Position { return c.log.last() }

// Start returns the first offset on disk.
func (c *Consensus) Start() int64 { return c.start }

// ImageEnd returns the offset after the last entry in the newest image file.
func (c *Consensus) ImageEnd() int64 { return c.image.End }

// Faulty reports whether this member may have lost entries.
func (c *Consensus) Faulty() bool { return c.fault >= 0 }

// Fault returns the first offset that this member may have lost, nil if it has lost none.
func (c *Consensus) Fault() *Fault {
	if c.fault < 0 {
		return nil
	}
	return &Fault{From: c.fault}
}

// VotersInForce returns the last set of voters in the log, committed or not (M11).
func (c *Consensus) VotersInForce() VoterSet { return c.voters[len(c.voters)-1] }

// EpochStartOffset returns the offset of this leader's EpochStart, -1 on a member that does not lead.
func (c *Consensus) EpochStartOffset() int64 {
	if c.lead == nil || c.lead.phase < RoleOpening {
		return -1
	}
	return c.lead.start
}

// Boots returns the processes that have run on this member's disk, this one last.
func (c *Consensus) Boots() []PeerBoot { return c.boots }

// Booted reports whether the record of this process is durable.
func (c *Consensus) Booted() bool { return c.booted }

// Banned returns the members that are ignored because their disk was restored to an older state (M15).
func (c *Consensus) Banned() []Member {
	var banned []Member
	for i := range c.peers {
		if c.peers[i].Boot == bannedBoot {
			banned = append(banned, c.peers[i].Member)
		}
	}
	return banned
}

// Role returns this member's role in the promised ballot.
func (c *Consensus) Role() Role {
	if c.lead == nil {
		return RoleFollower
	}
	return c.lead.phase
}

// Full reports whether proposals must wait because too many entries are uncommitted.
func (c *Consensus) Full() bool { return c.lead != nil && c.lead.bytes > c.cfg.MaxUncommittedBytes }

// Contested reports whether a member has promised another ballot of this leader's term: Raft has named two leaders. That member can only
// follow in a higher term.
func (c *Consensus) Contested() bool { return c.lead != nil && c.lead.contested }

// Follower is a leader's view of another member.
type Follower struct {
	Member Member
	Voter  bool
	Faulty bool
	Match  int64 // the member's log below this offset is durable and equal to the leader's
	Next   int64 // the next offset to send
	// AckTicks counts the ticks since the last reply, CaughtUpTicks those since Match was the leader's end; -1 means never.
	AckTicks      int64
	CaughtUpTicks int64
}

// Followers returns the leader's view of all other members. It is empty on a member that does not lead.
func (c *Consensus) Followers() iter.Seq[Follower] {
	return func(yield func(Follower) bool) {
		if c.lead == nil || c.lead.phase < RoleOpening {
			return
		}
		for i := range c.lead.progress {
			p := &c.lead.progress[i]
			f := Follower{Member: p.member, Voter: p.voter, Faulty: p.faulty, Match: p.match, Next: p.next, AckTicks: -1, CaughtUpTicks: -1}
			if p.acks > 0 {
				f.AckTicks = c.ticks - p.ackTick
			}
			if p.caughtUp > 0 {
				f.CaughtUpTicks = c.ticks - p.caughtUpTick
			}
			if !yield(f) {
				return
			}
		}
	}
}
