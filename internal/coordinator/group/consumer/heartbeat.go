package consumer

import (
	"fmt"
	"slices"
	"time"
)

const (
	// shortInterval is the heartbeat interval during a rebalance, and shortIntervalPerMember what a large group needs instead.
	shortInterval          = 200 * time.Millisecond
	shortIntervalPerMember = 200 * time.Microsecond
)

// Heartbeat handles a ConsumerGroupHeartbeat that has passed Validate. The group copies what it keeps of slices.
func (g *Group) Heartbeat(r *HeartbeatRequest) (HeartbeatResult, error) {
	if r.Epoch < JoinEpoch {
		if err := g.step(func() error { return g.leave(r) }); err != nil {
			return HeartbeatResult{}, err
		}
		return HeartbeatResult{MemberID: r.MemberID, Epoch: r.Epoch}, nil
	}
	var m *member
	var before *current
	owned := reportOf(r.Owned)
	err := g.step(func() (err error) {
		if r.Epoch == JoinEpoch {
			m, err = g.join(r)
		} else if m, err = g.sender(r); err == nil {
			before = m.current
			err = g.beat(m, r, owned)
		} else if err == ErrStaleConnection && m.learnsNothing(r, owned) {
			before = m.current
			err = g.beat(m, r, report{})
		}
		return err
	})
	if err != nil {
		return HeartbeatResult{}, err
	}
	result := HeartbeatResult{MemberID: m.id, Epoch: m.current.epoch, Interval: g.interval(m), Regex: m.metadata.regex}
	if m.mayLackAssignment(r, before, owned) {
		result.Assignment = m.current.assigned.assignment()
	}
	m.connection, m.answered = max(m.connection, r.Connection), r.Connection
	if owned.sent {
		m.informed = slices.EqualFunc(owned.owned, m.current.assigned, samePartition)
	} else if m.current != before {
		m.informed = m.informed && before != nil && slices.Equal(before.assigned, m.current.assigned)
	}
	g.extendSession(m)
	if m.current.state != unrevoked {
		m.rebalanceEnd = time.Time{}
	} else if m.current != before {
		g.awaitMember(m)
	}
	return result, nil
}

// mayLackAssignment reports whether the answer must contain the assignment (C10). before is nil for a join.
func (m *member) mayLackAssignment(r *HeartbeatRequest, before *current, owned report) bool {
	full := r.RebalanceTimeoutMs != -1 && (r.Topics != nil || r.Regex != nil) && owned.sent
	if before == nil || full || r.Epoch != before.epoch || r.Connection != m.answered {
		return true
	}
	if m.current != before && !slices.Equal(before.assigned, m.current.assigned) {
		return true
	}
	return owned.sent && !slices.EqualFunc(owned.owned, m.current.assigned, samePartition)
}

// interval returns when the member should send its next heartbeat. Members tend to come and go together, so it stays short for a while
// after an assignment: the first member of a group holds every partition, and all others wait for its next heartbeat.
func (g *Group) interval(m *member) time.Duration {
	normal := g.host.Settings().HeartbeatInterval
	if !g.outdated() && m.current.state == stable && m.current.epoch == g.assignmentEpoch() && !g.assignedWithin(normal) &&
		(m.metadata.regex == "" || g.matches[m.metadata.regex] != nil) {
		return normal
	}
	return min(normal, max(shortInterval, time.Duration(g.size)*shortIntervalPerMember))
}

// find returns the member that a request names (C13).
func (g *Group) find(memberID, instanceID string) (*member, error) {
	m := g.members[memberID]
	if instanceID != "" {
		m = g.instances[instanceID]
	}
	switch {
	case !m.complete():
		return nil, ErrUnknownMember
	case m.id != memberID:
		return nil, fmt.Errorf("%w: it belongs to member %.100q", ErrFencedInstance, m.id)
	}
	return m, nil
}

func (g *Group) sender(r *HeartbeatRequest) (*member, error) {
	m, err := g.find(r.MemberID, orElse(r.InstanceID, ""))
	if err != nil {
		return nil, err
	}
	return m, m.checkConnection(r.Connection)
}

// checkConnection implements C11. m may be nil.
func (m *member) checkConnection(connection uint64) error {
	if m != nil && connection < m.connection {
		return ErrStaleConnection
	}
	return nil
}

// learnsNothing reports whether a heartbeat can be served as if it were empty, so that it does no harm if it is out of date (C11).
func (m *member) learnsNothing(r *HeartbeatRequest, owned report) bool {
	d, c := r.applyTo(*m.metadata), m.current
	return r.Epoch == c.epoch && m.metadata.equal(&d) && (len(c.revoked) == 0 || owned.mayOwn(c.revoked))
}

// beat handles a heartbeat with an epoch above 0.
func (g *Group) beat(m *member, r *HeartbeatRequest, owned report) error {
	c := m.current
	if r.Epoch != c.epoch && !c.mayHaveMissed(r.Epoch, owned) {
		return fmt.Errorf("%w: it is %d, not %d; give up all partitions and join again", ErrFencedEpoch, c.epoch, r.Epoch)
	}
	g.extendSession(m) // even if the log refuses the step
	g.update(m.id, m.metadata, r.applyTo(*m.metadata))
	g.updateTarget()
	missedAnswer := r.Epoch != c.epoch || r.Connection != m.answered && !owned.sent && !m.informed // C9, C10
	if !missedAnswer {
		g.reconcile(m, c, owned)
	}
	return nil
}

// mayHaveMissed reports whether a member with this epoch and these partitions has only missed the answer that raised its epoch (C9).
func (c *current) mayHaveMissed(epoch int32, owned report) bool {
	return epoch == c.previous && c.epoch != StaticLeaveEpoch &&
		!slices.ContainsFunc(owned.owned, func(p grant) bool { return !c.assigned.has(p) && !c.revoked.has(p) })
}

// applyTo returns a member's metadata with the fields that the request contains.
func (r *HeartbeatRequest) applyTo(d metadata) metadata {
	d.instanceID, d.rack = orElse(r.InstanceID, d.instanceID), orElse(r.Rack, d.rack)
	d.regex, d.assignor = orElse(r.Regex, d.regex), orElse(r.Assignor, d.assignor)
	d.client, d.classic = r.Client, nil
	if r.RebalanceTimeoutMs != -1 {
		d.rebalanceTimeoutMs = r.RebalanceTimeoutMs
	}
	if r.Topics != nil && !slices.Equal(r.Topics, d.topics) {
		d.topics = sortedNames(slices.Clone(r.Topics))
	}
	return d
}

// update stores a member's metadata if it has changed (C1). old is nil for a new member.
func (g *Group) update(id string, old *metadata, d metadata) {
	if m := g.members[id]; m != nil && m.metadata != nil && m.metadata.equal(&d) {
		return
	}
	if old == nil || !old.sameSubscription(&d) || old.assignor != d.assignor {
		g.raiseEpoch()
	}
	changed := d // so that d stays on the stack
	g.put(key{metadataKey, id}, &changed)
	if old != nil && old.regex != d.regex {
		g.dropUnusedMatches()
	}
}

// join handles a heartbeat with epoch 0. It describes the member completely: nothing is kept from an earlier subscription.
func (g *Group) join(r *HeartbeatRequest) (*member, error) {
	id := r.MemberID
	if id == "" {
		id = g.host.NewMemberID()
	}
	if err := g.members[id].checkConnection(r.Connection); err != nil {
		return nil, err
	}
	holder := g.instances[orElse(r.InstanceID, "")]
	if holder != nil && holder.id != id && !holder.classic() && holder.current.epoch != StaticLeaveEpoch {
		return nil, fmt.Errorf("%w: member %.100q has not left", ErrUnreleasedInstance, holder.id)
	}
	return g.admit(id, r.applyTo(metadata{}), report{sent: true})
}

// admit adds a member of either protocol, or lets it join again. It takes the place of another member with its instance id (C12).
func (g *Group) admit(id string, d metadata, owned report) (*member, error) {
	former := g.members[id]
	if !former.complete() { // removed by the repair of this step
		former = nil
	}
	if holder := g.instances[d.instanceID]; holder != nil && holder != former {
		if former != nil {
			return nil, fmt.Errorf("%w: it belongs to member %.100q", ErrFencedInstance, holder.id)
		}
		former = holder
	}
	var old *metadata
	from := &current{}
	if former != nil {
		old, from = former.metadata, former.current
	} else if err := g.checkRoom(); err != nil {
		return nil, err
	}
	if former != nil && former.id != id {
		g.put(key{targetKey, id}, &target{partitions: former.targetPartitions()}) // first, so that any prefix is repaired (C19)
		g.erase(former)
	}
	g.update(id, old, d)
	g.updateTarget()
	m := g.members[id]
	g.reconcile(m, from, owned)
	return m, nil
}

// checkRoom implements C16.
func (g *Group) checkRoom() error {
	if limit := g.host.Settings().MaxSize; g.size >= limit {
		return fmt.Errorf("%w of %d members (group.consumer.max.size)", ErrGroupFull, limit)
	}
	return nil
}

func (g *Group) leave(r *HeartbeatRequest) error {
	m, err := g.sender(r)
	switch {
	case err != nil:
		return err
	case r.Epoch == LeaveEpoch:
		g.remove(m)
	case m.current.epoch != StaticLeaveEpoch:
		g.put(key{currentKey, m.id}, &current{epoch: StaticLeaveEpoch, previous: m.current.epoch, assigned: m.current.assigned})
	}
	m.connection = r.Connection
	return nil
}
