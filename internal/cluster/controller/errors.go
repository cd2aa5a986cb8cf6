package controller

import (
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Reasons for refusing an operation. Errors for items of a request are *Refusal values that wrap one of
// these. Errors of the log (metalog.ErrNotController and others) are returned for the request as a whole.
var (
	ErrInvalidRequest           = errors.New("invalid request")
	ErrInvalidTopic             = errors.New("invalid topic name")
	ErrTopicExists              = errors.New("topic exists")
	ErrUnknownTopic             = errors.New("unknown topic or partition")
	ErrUnknownTopicID           = errors.New("unknown topic id")
	ErrTopicDeletionDisabled    = errors.New("topic deletion is disabled")
	ErrInvalidPartitions        = errors.New("invalid number of partitions")
	ErrInvalidReplicationFactor = errors.New("invalid replication factor")
	ErrInvalidReplicaAssignment = errors.New("invalid replica assignment")
	ErrInvalidConfig            = errors.New("invalid config")
	ErrReassignmentInProgress   = errors.New("partition reassignment in progress")
	ErrNoReassignment           = errors.New("no partition reassignment in progress")
	ErrElectionNotNeeded        = errors.New("election not needed")
	ErrPreferredLeaderNotUp     = errors.New("preferred leader not available")
	ErrEligibleLeadersNotUp     = errors.New("eligible leaders not available")
	ErrUnknownBroker            = errors.New("broker not registered")
	ErrStaleBrokerEpoch         = errors.New("stale broker epoch")
	ErrDuplicateBroker          = errors.New("another broker is registered under this id")
	ErrProducerIDsExhausted     = errors.New("producer ids exhausted")
	ErrStaleLeaderEpoch         = errors.New("stale leader epoch")
	ErrStalePartitionEpoch      = errors.New("stale partition epoch")
	ErrYieldUndecided           = errors.New("waiting for heartbeats of the other replicas")
	ErrUnknownNode              = errors.New("not a member of the cluster")
	ErrNodeExists               = errors.New("node id in use")
	ErrNodeUnreachable          = errors.New("node not reachable")
	ErrNodeRefused              = errors.New("node cannot join")
	ErrNodeLeaves               = errors.New("node is leaving")
	ErrBrokerHoldsReplicas      = errors.New("broker holds replicas")
	ErrNodeDown                 = errors.New("node is down")
	ErrPlanRefused              = errors.New("goal cannot be reached")
	ErrOperationConflict        = errors.New("operation in progress")
	ErrUnknownOperation         = errors.New("unknown operation")
	ErrOperationEnded           = errors.New("operation has ended")
	ErrInvalidVersion           = errors.New("version cannot be finalized")
	ErrRollbackOutdated         = errors.New("metadata changed since the rollback was planned")
	ErrRollbackLossy            = errors.New("rollback can lose records")
	ErrRollbackTooLarge         = errors.New("rollback too large")
	ErrUnknownBackup            = errors.New("unknown backup")
	ErrMirrorExists             = errors.New("mirror exists")
	ErrUnknownMirror            = errors.New("unknown mirror")
	ErrMirrorState              = errors.New("not possible in this state of the mirror or topic")
	ErrMirrorReadOnly           = errors.New("mirror topic is read-only")
	ErrNoMemory                 = errors.New("memory budget of a node is full")
	ErrNodesNeeded              = fmt.Errorf("%w: too few nodes or too little disk space", ErrPlanRefused)
	ErrIneligibleReplica        = fmt.Errorf("%w: replica may not join", metadata.ErrISRChangeRefused)
	ErrYieldRefused             = fmt.Errorf("%w: leader may not yield", metadata.ErrISRChangeRefused)
	ErrInvalidISRChange         = fmt.Errorf("%w: malformed", metadata.ErrISRChangeRefused)
)

// Refusal is the reason why one item of a request was refused: a sentinel error, and a message for the user.
type Refusal struct {
	Reason  error
	Message string
}

func (r *Refusal) Error() string { return r.Message }

// Unwrap returns the reason, one of this package's sentinels.
func (r *Refusal) Unwrap() error { return r.Reason }

// isRefusal reports whether err is a refusal and not an error of the log.
func isRefusal(err error) bool {
	var r *Refusal
	return errors.As(err, &r)
}

func refuse(reason error, format string, args ...any) error {
	return &Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}
