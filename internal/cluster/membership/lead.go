package membership

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronik-io/chronik/internal/uuid"
)

// handOverTimeout bounds a leadership transfer. Raft bounds each of its two steps to the election timeout of one second.
const handOverTimeout = 2 * time.Second

// Leader returns the leader that this node's Raft follows; ok is false if there is none. It is a hint, and may be out of date.
func (m *Membership) Leader() (leader Member, ok bool) {
	address, id := m.raft.LeaderWithID()
	if id == "" {
		return Member{}, false
	}
	leader, err := parseMember(raft.Server{ID: id, Address: address})
	return leader, err == nil
}

// Leading reports whether this node's Raft believes that it leads. It is a hint.
func (m *Membership) Leading() bool { return m.raft.State() == raft.Leader }

// ElectNow makes this node's Raft start an election immediately, without waiting for its timeout. It does nothing if the node leads or is
// not a voter. Starting an election is always safe.
func (m *Membership) ElectNow() {
	if m.Leading() || !m.votes() {
		return
	}
	m.transport.electSelf()
}

// ElectionTerm returns the highest term in which another member has requested this process's vote, 0 for none. It is a hint that this
// member is becoming the leader.
func (m *Membership) ElectionTerm() uint64 { return m.transport.asked.Load() }

// votes reports whether this node is a voter in the last committed configuration or, if there is none yet, among the founders.
func (m *Membership) votes() bool {
	members := m.Members()
	if len(members) == 0 {
		members = m.o.Founders
	}
	for _, x := range members {
		if x.NodeID == m.o.Self.NodeID && x.DiskID == m.o.Self.DiskID {
			return x.Voter
		}
	}
	return false
}

// HandOver transfers Raft's leadership to another voter. It returns nil once this node no longer leads.
func (m *Membership) HandOver(ctx context.Context, nodeID int32, diskID uuid.UUID) error {
	for _, x := range m.Members() {
		if x.NodeID != nodeID || x.DiskID != diskID || !x.Voter {
			continue
		}
		m.transport.leadership.transferTo(x.serverID())
		f := m.raft.LeadershipTransferToServer(x.serverID(), encodeAddress(x))
		done := make(chan error, 1)
		go func() { done <- f.Error() }()
		select {
		case err := <-done:
			if err != nil {
				return fmt.Errorf("transfer raft leadership to node %d: %w", nodeID, err)
			}
			return nil
		case <-ctx.Done():
			return fmt.Errorf("transfer raft leadership to node %d: %w", nodeID, ctx.Err())
		case <-time.After(handOverTimeout):
			return fmt.Errorf("transfer raft leadership to node %d: %w", nodeID, ErrTimeout)
		}
	}
	return fmt.Errorf("transfer raft leadership to node %d: %w", nodeID, ErrNotVoter)
}
