package core

import "slices"

// addressed reports whether a message is for this member. A node whose disk was wiped is another member (M13).
func (c *Consensus) addressed(m *Message) bool {
	return m.To == c.cfg.Self && m.From != c.cfg.Self
}

// hears reports whether messages from the sender's process are accepted, and records the process. It rejects a process that
// is older than the last one heard, or a second one with the same boot counter: the disk was restored to an older state and
// lacks later promises and acks (M15).
func (c *Consensus) hears(m *Message) bool {
	seen := PeerBoot{m.From, m.FromBoot, m.FromNonce}
	for i := range c.peers {
		p := &c.peers[i]
		if p.Member != m.From {
			continue
		}
		if m.FromBoot < p.Boot || m.FromBoot == p.Boot && m.FromNonce != p.Nonce {
			return false
		}
		if m.FromBoot > p.Boot {
			*p = seen
			c.emit(Frame{Kind: FramePeer, Peer: seen})
		}
		return true
	}
	if len(c.peers) >= maxPeers {
		return false
	}
	c.peers = append(c.peers, seen)
	c.emit(Frame{Kind: FramePeer, Peer: seen})
	return true
}

// Handshake reports whether a running process of another member may be heard. boots are the processes that have run on its disk, in order.
// If the last process heard is not among them, the disk was restored to an older state, and the member is ignored forever (M15). Boot
// counters alone are not sufficient, because after enough restarts they exceed those that the disk has lost.
//
// The process counts as heard from now on, because a follower sends messages to the leader only, but any member may lead next.
func (c *Consensus) Handshake(boots []PeerBoot) bool {
	if c.halted != nil || len(boots) == 0 {
		return true
	}
	p := boots[len(boots)-1]
	for i := range c.peers {
		q := &c.peers[i]
		if q.Member != p.Member {
			continue
		}
		if slices.Contains(boots, *q) || q.Boot < boots[0].Boot {
			if p.Boot > q.Boot {
				*q = p
				c.emit(Frame{Kind: FramePeer, Peer: p})
			}
			return true
		}
		if q.Boot != bannedBoot {
			*q = PeerBoot{p.Member, bannedBoot, 0}
			c.emit(Frame{Kind: FramePeer, Peer: *q})
		}
		return false
	}
	if len(c.peers) < maxPeers {
		c.peers = append(c.peers, p)
		c.emit(Frame{Kind: FramePeer, Peer: p})
	}
	return true
}

// Superseded reports whether a process with a higher boot counter than p has been seen on the same disk, and that disk is
// not banned.
func (c *Consensus) Superseded(p PeerBoot) bool {
	return slices.ContainsFunc(c.peers, func(q PeerBoot) bool { return q.Member == p.Member && q.Boot > p.Boot && q.Boot != bannedBoot })
}

// maxBoots bounds the number of own processes on record.
const maxBoots = 32

// bannedBoot marks a member that is ignored forever. It is higher than any boot counter.
const bannedBoot = 1<<64 - 1

// maxPeers bounds the number of members on record, removed ones included.
const maxPeers = 1024
