package kafkaserver

import (
	"errors"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
)

// This file decides which replica serves a fetch (KIP-392), and to which leader clients are redirected (KIP-951).
//
// As in Kafka, a follower serves records below its own high watermark to any client whose Fetch version supports followers, even if the
// client still regards it as the leader. It does not return answers that it cannot prove: its log may be behind the leader's, and may end
// with records that the leader does not have.

// fetchFollowers is the first version of Fetch that followers serve.
const fetchFollowers = 11

// noReplica means that the client is not redirected to another replica.
const noReplica int32 = -1

// checkRole returns nil if this node may serve the partition to the client, as the leader or as a follower. It sets p.follows.
func (p *fetchPart) checkRole(s *Server, q *fetchQuery) error {
	p.follows = false
	err := p.replica.CheckLeader(p.currentEpoch)
	if !errors.Is(err, replica.ErrNotLeader) || q.version < fetchFollowers {
		return err
	}
	// A designated leader that does not lead is about to take over, or isolated; what is committed is unknown then. An isolated
	// follower would never receive new records.
	if p.replica.Leader() == s.deps.NodeID || s.cutOff() {
		return err
	}
	if p.replica.Log() == nil {
		return replica.ErrOffline
	}
	p.follows = true
	return nil
}

// checkPosition returns nil if the log contains the client's fetch offset and shares the client's history up to it. If the histories
// diverge, it settles the response and returns true.
func (p *fetchPart) checkPosition(log *partition.Log, hw, start int64) (diverged bool, err error) {
	if p.offset < start { // a follower's log start is at or below the leader's
		return false, partition.ErrOutOfRange
	}
	if p.lastEpoch >= 0 {
		epoch, end := log.EpochEnd(p.lastEpoch)
		if foreignEnd, foreign := p.replica.ForeignEnd(p.lastEpoch); foreign { // X9
			epoch, end = p.lastEpoch, foreignEnd
		}
		switch {
		case end < 0:
			return false, p.unreached()
		case epoch == p.lastEpoch && end >= p.offset:
		case p.follows && end > hw: // the epoch may end with records that the leader does not have
			return false, p.unreached()
		default:
			p.settle(hw, start, nil)
			p.divergingEpoch, p.divergingEnd = epoch, end
			return true, nil
		}
	}
	if p.offset > log.End() && !p.replica.ReadOnly() { // X3: a client that comes from the source may be ahead of the mirror
		return false, p.unreached()
	}
	return false, nil
}

// unreached returns the error for an offset beyond the end of this node's log. Only the leader can tell that an offset is out of range. If
// a follower returned OFFSET_OUT_OF_RANGE, the client would reset its offset and might skip records.
func (p *fetchPart) unreached() error {
	if p.follows {
		return kerr.OffsetNotAvailable
	}
	return partition.ErrOutOfRange
}

// selectsByRack reports whether a value of replica.selector.class is Kafka's rack-aware selector.
func selectsByRack(class string) bool {
	return class == config.RackAwareSelector || class == config.RackAwareSelectorShort
}

// preferredReplica returns the follower from which the client should read instead of this leader. It is in the client's rack, live, and in
// the ISR, so it has all the records that the client can request. It returns noReplica if there is none or if the leader is in the same
// rack. Partitions are spread over several such followers.
func (s *Server) preferredReplica(p *fetchPart, q *fetchQuery, hw, start int64) int32 {
	if !s.rackAware || q.rack == "" || p.state == nil || p.offset < start || p.offset > hw {
		return noReplica
	}
	im := s.image()
	if b := im.Broker(s.deps.NodeID); b == nil || b.Rack == q.rack {
		return noReplica
	}
	var few [8]int32
	near := few[:0]
	for _, id := range p.state.ISR {
		if id == s.deps.NodeID || !live(im, id) {
			continue
		}
		b := im.Broker(id)
		if _, reachable := s.brokerEndpoint(b, q.listener); reachable && b.Rack == q.rack {
			near = append(near, id)
		}
	}
	if len(near) > 0 && s.forwards() {
		suspects := s.deps.Cluster.Suspects()
		near = slices.DeleteFunc(near, func(id int32) bool { return slices.Contains(suspects, id) })
	}
	if len(near) == 0 {
		return noReplica
	}
	slices.Sort(near) // the order of an ISR varies
	return near[int(p.index)%len(near)]
}

// leaderOpen reports whether the leader of a partition that this node does not lead is about to change or to become known: the leader in
// the metadata appears to have failed, or is this node before it has taken over, or this node was isolated and may have stale metadata.
// It returns false if the metadata names no leader.
func (s *Server) leaderOpen(topic uuid.UUID, n int32) bool {
	_, state := s.image().Partition(topic, n)
	switch {
	case state == nil || state.Leader == metadata.NoLeader:
		return false
	case state.Leader == s.deps.NodeID:
		r := s.deps.Replicas.Get(topic, n)
		return r != nil && !r.Leads()
	}
	return s.cutOff() || slices.Contains(s.deps.Cluster.Suspects(), state.Leader)
}

// currentLeader returns the leader to which a client is redirected after NOT_LEADER_OR_FOLLOWER or FENCED_LEADER_EPOCH. It does not name
// this node unless it actually leads, nor a missing leader: either would make the client retry in vain.
func (s *Server) currentLeader(topic uuid.UUID, n int32) (leader, epoch int32, known bool) {
	_, state := s.image().Partition(topic, n)
	switch {
	case state == nil || state.Leader == metadata.NoLeader:
		return 0, 0, false
	case state.Leader == s.deps.NodeID:
		if r := s.deps.Replicas.Get(topic, n); r == nil || !r.Leads() || !s.confirmed() {
			return 0, 0, false
		}
	}
	return state.Leader, state.LeaderEpoch, true
}
