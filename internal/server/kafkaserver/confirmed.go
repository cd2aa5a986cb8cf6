package kafkaserver

import (
	"context"
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// Some answers may come only from the current leader (R18, see internal/cluster/session/confirmation.go): that an offset is out of range or not
// in the log's history, where the log ends, and the state of producers. A node that is partitioned from the others may have stale answers,
// which would make its clients reset their offsets. Such an answer is delayed until the controller has confirmed this node's leadership,
// for up to confirmWait. After that the error is NOT_LEADER_OR_FOLLOWER, which clients retry after they have refreshed their metadata from
// another node. Records and high watermarks are served without a confirmation, because committed records stay committed.

const (
	confirmWait = time.Second
	confirmPoll = 10 * time.Millisecond
)

// confirmed reports whether it is certain that no other node leads a partition that this node leads according to its metadata.
func (v *clusterView) confirmed() bool { return !v.forwards() || v.cluster.Confirmed() }

// stillLeads reports whether this node still leads a partition in the given epoch, and no other node can lead it yet. Call it after reading
// the log; epoch is the leader epoch from before the read.
func (s *Server) stillLeads(r *replica.Replica, epoch int32) bool {
	return r.StillLeads(epoch) && s.confirmed()
}

// asLeader calls look with a replica that this node leads, and returns its error. It repeats the call until this node's leadership is
// confirmed. After the deadline it returns ErrNotLeader.
func (s *Server) asLeader(ctx context.Context, deadline time.Time, topic string, index, currentEpoch int32,
	look func(*replica.Replica) error) error {
	for {
		r, err := s.leaderOf(topic, index, currentEpoch)
		if err != nil {
			return err
		}
		epoch := r.LeaderEpoch()
		if err = look(r); s.stillLeads(r, epoch) {
			return err
		}
		if !time.Now().Before(deadline) || pause.For(ctx, confirmPoll) != nil {
			return replica.ErrNotLeader
		}
	}
}

// refusal returns the error for a request that the log has rejected because of its contents: err if this node still leads, otherwise
// ErrNotLeader.
func (s *Server) refusal(r *replica.Replica, epoch int32, err error) error {
	verdict := errors.Is(err, partition.ErrOutOfRange) || errors.Is(err, partition.ErrOutOfOrderSequence) ||
		errors.Is(err, partition.ErrInvalidProducerEpoch)
	if verdict && !s.stillLeads(r, epoch) {
		return replica.ErrNotLeader
	}
	return err
}
