package share

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Epochs with which a member joins and leaves.
const (
	JoinEpoch  = 0
	LeaveEpoch = -1
)

// maxNameBytes bounds member ids, racks and topic names.
const maxNameBytes = 255

// HeartbeatRequest is a heartbeat of a member.
type HeartbeatRequest struct {
	MemberID   string
	Epoch      int32
	Rack       *string  // nil: unchanged
	Topics     []string // nil: unchanged
	ClientID   string
	ClientHost string
}

// HeartbeatResult is the answer to a heartbeat.
type HeartbeatResult struct {
	Epoch    int32
	Interval time.Duration
	// Assignment is valid if HasAssignment is set. It is read-only.
	Assignment    assign.Assignment
	HasAssignment bool
}

// Check validates the request and sorts its topics. It must succeed before the request is given to a Group.
func (r *HeartbeatRequest) Check() error {
	problem := ""
	switch {
	case strings.TrimSpace(r.MemberID) == "":
		problem = "the member id is empty"
	case r.Epoch < LeaveEpoch:
		problem = "the member epoch is negative"
	case r.Epoch == JoinEpoch && len(r.Topics) == 0:
		problem = "a member must join with a subscription"
	case r.Rack != nil && strings.TrimSpace(*r.Rack) == "":
		problem = "the rack is empty"
	case len(r.MemberID) > maxNameBytes || r.Rack != nil && len(*r.Rack) > maxNameBytes || len(r.ClientID) > math.MaxInt16:
		problem = "the member id, the rack or the client id is too long"
	case slices.ContainsFunc(r.Topics, func(name string) bool { return len(name) > maxNameBytes }):
		problem = "a topic name is too long"
	}
	if problem != "" {
		return fmt.Errorf("%w: %s", ErrInvalidRequest, problem)
	}
	slices.Sort(r.Topics)
	if r.Topics = slices.Compact(r.Topics); len(r.Topics) > MaxTopics {
		return fmt.Errorf("%w: the limit is %d topics", ErrTooLarge, MaxTopics)
	}
	return nil
}

// Has reports whether the group has a member.
func (g *Group) Has(memberID string) bool { return g.members[memberID] != nil }

// Heartbeat lets a member join, stay or leave. A request that has failed may have taken effect in part, and may be repeated.
func (g *Group) Heartbeat(r *HeartbeatRequest) (HeartbeatResult, error) {
	settings := g.host.Settings()
	if err := g.admit(r, settings.MaxSize); err != nil {
		return HeartbeatResult{}, err
	}
	if r.Epoch == LeaveEpoch {
		return HeartbeatResult{Epoch: LeaveEpoch}, g.remove(r.MemberID)
	}
	err := g.update(r)
	m := g.members[r.MemberID]
	if m != nil {
		g.renew(m, settings.SessionTimeout)
	}
	if err == nil {
		g.proceed()
		err = g.retarget(settings.AssignmentInterval)
	}
	if err == nil {
		err = g.reconcile(r, m)
	}
	if err != nil {
		return HeartbeatResult{}, err
	}
	result := HeartbeatResult{Epoch: m.current.epoch, Interval: g.interval(&settings)}
	if r.Epoch != m.current.epoch || r.Topics != nil {
		result.Assignment, result.HasAssignment = m.current.assignment, true
	}
	return result, nil
}

// admit refuses a heartbeat by its member and epoch (E3, E6, E14).
func (g *Group) admit(r *HeartbeatRequest, maxSize int) error {
	m := g.members[r.MemberID]
	switch {
	case m == nil && r.Epoch != JoinEpoch:
		return ErrUnknownMember
	case m == nil && g.request != nil:
		return ErrBusy
	case m == nil && len(g.members) >= maxSize:
		return fmt.Errorf("%w of %d members", ErrGroupFull, maxSize)
	case r.Epoch == JoinEpoch || r.Epoch == LeaveEpoch || r.Epoch == m.current.epoch:
		return nil
	case m.current.previous > 0 && m.current.previous <= r.Epoch && r.Epoch < m.current.epoch:
		return nil
	}
	return fmt.Errorf("%w: it is %d, not %d", ErrFencedEpoch, m.current.epoch, r.Epoch)
}

// update stores a new member, or what a heartbeat changes about a member.
func (g *Group) update(r *HeartbeatRequest) error {
	m := g.members[r.MemberID]
	var old memberValue
	if m != nil {
		old = m.memberValue
	}
	v := memberValue{rack: old.rack, clientID: r.ClientID, clientHost: r.ClientHost, topics: old.topics}
	if r.Rack != nil {
		v.rack = *r.Rack
	}
	if m != nil && (r.Topics == nil || slices.Equal(r.Topics, old.topics)) {
		if v.rack == old.rack && v.clientID == old.clientID && v.clientHost == old.clientHost {
			return nil
		}
		return g.write(g.record(keyMember, r.MemberID, v.encode()))
	}
	v.topics = r.Topics
	if err := g.checkRoom(g.resolve(slices.DeleteFunc(slices.Clone(v.topics), g.Subscribes))); err != nil {
		return err
	}
	if err := g.advance(g.epoch+1, g.hash, g.record(keyMember, r.MemberID, v.encode())); err != nil {
		return err
	}
	g.stale, g.urgent = true, g.urgent || m != nil
	return nil
}

// remove removes members. The record that makes one a member goes last.
func (g *Group) remove(ids ...string) error {
	var records []statelog.Record
	for _, id := range ids {
		records = append(records, g.record(keyCurrent, id, nil), g.record(keyTarget, id, nil), g.record(keyMember, id, nil))
	}
	if err := g.advance(g.epoch+1, g.hash, records...); err != nil {
		return err
	}
	g.stale = true
	g.proceed()
	return nil
}

// retarget computes the target assignment if it is out of date, and due (E2).
func (g *Group) retarget(interval time.Duration) error {
	nowMs := g.host.Now().UnixMilli()
	waits := !g.urgent && g.targetEpoch > 0 && g.targetMs <= nowMs && nowMs < g.targetMs+interval.Milliseconds()
	if g.targetEpoch >= g.epoch || waits {
		return nil
	}
	if g.stale { // the stored hash must describe the partitions that are assigned
		if err := g.refresh(); err != nil {
			return err
		}
		g.send()
	}
	members, partitions := g.assignorInput()
	var records []statelog.Record
	for i, target := range assign.Simple(members, partitions) {
		if !assign.Equal(target, members[i].Target) {
			records = append(records, g.record(keyTarget, members[i].ID, encodeTarget(target)))
		}
	}
	if err := g.write(append(records, g.record(keyTargetEpoch, "", encodeTargetEpoch(g.epoch, nowMs)))...); err != nil {
		return err
	}
	g.urgent = false
	return nil
}

// assignorInput returns the members, and the number of partitions that they may be assigned in each topic (E8).
func (g *Group) assignorInput() ([]assign.Member, map[uuid.UUID]int32) {
	partitions, ids := map[uuid.UUID]int32{}, map[string]uuid.UUID{}
	for _, t := range g.subscribed() {
		if n := g.topics[t.ID].assignable(); n > 0 {
			partitions[t.ID], ids[t.Name] = n, t.ID
		}
	}
	members := make([]assign.Member, 0, len(g.members))
	var names []string
	var topics []uuid.UUID
	for _, id := range g.memberIDs() {
		m := g.members[id]
		if !slices.Equal(m.topics, names) {
			names, topics = m.topics, nil
			for _, name := range names {
				if id, ok := ids[name]; ok {
					topics = append(topics, id)
				}
			}
		}
		members = append(members, assign.Member{ID: id, Topics: topics, Target: m.target})
	}
	return members, partitions
}

// reconcile makes a member's target its current assignment.
func (g *Group) reconcile(r *HeartbeatRequest, m *member) error {
	if m.current.epoch == g.targetEpoch {
		return nil
	}
	received := r.Epoch // the last epoch that the member is known to have (E3)
	if received == JoinEpoch {
		if received = m.current.previous; received == 0 {
			received = m.current.epoch
		}
	}
	v := currentValue{epoch: g.targetEpoch, previous: received, assignment: m.target}
	return g.write(g.record(keyCurrent, r.MemberID, v.encode()))
}

// interval returns the time until a member's next heartbeat (E4).
func (g *Group) interval(settings *config.ShareGroup) time.Duration {
	initializing := len(g.stepEpochs) > 0 && g.backoff < maxBackoff
	if initializing || g.targetEpoch < g.epoch || g.host.Now().Sub(g.changedAt) < settleTime {
		return min(shortInterval, settings.HeartbeatInterval)
	}
	return settings.HeartbeatInterval
}
