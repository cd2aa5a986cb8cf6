package core

// This file keeps slow followers out of a partition's ISR (H7), unless the partition needs them (H8). Pace decides which are slow.

// leastMembers is how many members an ISR keeps although some are slow, even if min.insync.replicas is lower.
const leastMembers = 2

// SetSlow sets the followers' nodes that are slow or on probation, for the next calls of Propose. The slice must not be modified afterwards.
func (c *Leader) SetSlow(slow []Slow) { c.slow = slow }

// slowOf returns the verdict on the registered process of a follower, or nil.
func (c *Leader) slowOf(id int32) *Slow {
	for i := range c.slow {
		if s := &c.slow[i]; s.ID == id {
			if m := c.view.Member(id); m != nil && m.BrokerEpoch == s.BrokerEpoch {
				return s
			}
		}
	}
	return nil
}

// stillSlow reports whether a follower is slow now. One that is only on probation stays in an ISR that it has joined.
func (c *Leader) stillSlow(id int32) bool {
	s := c.slowOf(id)
	return s != nil && s.Still
}

// considerSlow decides whether the ISR needs slow followers. Members that are about to leave it or to stop do not count.
func (c *Leader) considerSlow(nowMs int64) {
	if len(c.slow) == 0 {
		return
	}
	sound := 0
	for _, id := range c.view.ISR {
		if m := c.view.Member(id); m != nil && !m.Away && (id == c.self || !c.lagging(id, nowMs) && !c.stillSlow(id)) {
			sound++
		}
	}
	c.needsSlow = sound < max(c.view.MinISR, leastMembers)
}

// KeptOut reports whether a follower may not join the ISR, even if it has caught up, because it is slow or on probation.
func (c *Leader) KeptOut(id int32) bool {
	return !c.needsSlow && c.slowOf(id) != nil
}
