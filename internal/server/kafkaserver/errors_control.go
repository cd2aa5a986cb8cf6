package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/controllerclient"
	"github.com/chronik-io/chronik/internal/cluster/session"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/twmb/franz-go/pkg/kerr"
)

func init() {
	mapErrors(
		// REQUEST_TIMED_OUT: the outcome is unknown. This comes first, because the error may also wrap its cause, such as metalog.ErrClosed.
		errorMapping{metalog.ErrUnknownOutcome, kerr.RequestTimedOut},

		errorMapping{controller.ErrInvalidRequest, kerr.InvalidRequest},
		errorMapping{controller.ErrInvalidTopic, kerr.InvalidTopicException},
		errorMapping{controller.ErrTopicExists, kerr.TopicAlreadyExists},
		errorMapping{controller.ErrUnknownTopic, kerr.UnknownTopicOrPartition},
		errorMapping{controller.ErrUnknownTopicID, kerr.UnknownTopicID},
		errorMapping{controller.ErrTopicDeletionDisabled, kerr.TopicDeletionDisabled},
		errorMapping{controller.ErrMirrorExists, kerr.DuplicateResource},
		errorMapping{controller.ErrUnknownBackup, kerr.ResourceNotFound},
		errorMapping{controller.ErrUnknownMirror, kerr.ResourceNotFound},
		errorMapping{controller.ErrMirrorState, kerr.InvalidRequest},
		errorMapping{controller.ErrMirrorReadOnly, kerr.PolicyViolation},
		errorMapping{controller.ErrRestoring, kerr.RequestTimedOut}, // the only error after which Connect and Streams both create their topics again
		errorMapping{controller.ErrRestoreRefused, kerr.InvalidRequest},
		errorMapping{controller.ErrNoMemory, kerr.PolicyViolation},
		errorMapping{controller.ErrInvalidPartitions, kerr.InvalidPartitions},
		errorMapping{controller.ErrInvalidReplicationFactor, kerr.InvalidReplicationFactor},
		errorMapping{controller.ErrInvalidReplicaAssignment, kerr.InvalidReplicaAssignment},
		errorMapping{controller.ErrInvalidConfig, kerr.InvalidConfig},
		errorMapping{controller.ErrReassignmentInProgress, kerr.ReassignmentInProgress},
		errorMapping{controller.ErrNoReassignment, kerr.NoReassignmentInProgress},
		errorMapping{controller.ErrElectionNotNeeded, kerr.ElectionNotNeeded},
		errorMapping{controller.ErrPreferredLeaderNotUp, kerr.PreferredLeaderNotAvailable},
		errorMapping{controller.ErrEligibleLeadersNotUp, kerr.EligibleLeadersNotAvailable},
		errorMapping{controller.ErrUnknownBroker, kerr.BrokerIDNotRegistered},
		errorMapping{controller.ErrStaleBrokerEpoch, kerr.StaleBrokerEpoch},
		errorMapping{session.ErrUnknownIncarnation, kerr.StaleBrokerEpoch},
		errorMapping{controller.ErrDuplicateBroker, kerr.DuplicateBrokerRegistration},
		errorMapping{controller.ErrProducerIDsExhausted, kerr.UnknownServerError},
		errorMapping{controller.ErrStaleLeaderEpoch, kerr.FencedLeaderEpoch},
		errorMapping{controller.ErrStalePartitionEpoch, kerr.InvalidUpdateVersion},
		errorMapping{controller.ErrIneligibleReplica, kerr.IneligibleReplica},
		errorMapping{controller.ErrInvalidISRChange, kerr.InvalidRequest},
		errorMapping{controller.ErrBrokerHoldsReplicas, kerr.InvalidRequest},
		errorMapping{controller.ErrUnknownNode, kerr.VoterNotFound},
		errorMapping{controller.ErrNodeExists, kerr.DuplicateVoter},
		errorMapping{controller.ErrNodeRefused, kerr.InvalidRequest},
		errorMapping{controller.ErrNodeUnreachable, kerr.RequestTimedOut},
		errorMapping{controller.ErrNodeLeaves, kerr.RequestTimedOut},
		errorMapping{controller.ErrNodeDown, kerr.BrokerNotAvailable},
		errorMapping{controller.ErrYieldUndecided, kerr.RequestTimedOut},
		errorMapping{controller.ErrPlanRefused, kerr.InvalidReplicaAssignment},
		errorMapping{controller.ErrOperationConflict, kerr.ReassignmentInProgress},
		errorMapping{controller.ErrUnknownOperation, kerr.ResourceNotFound},
		errorMapping{controller.ErrOperationEnded, kerr.InvalidRequest},
		errorMapping{controller.ErrInvalidVersion, kerr.InvalidUpdateVersion},
		errorMapping{controller.ErrRollbackOutdated, kerr.InvalidUpdateVersion},
		errorMapping{controller.ErrRollbackLossy, kerr.PolicyViolation},
		errorMapping{controller.ErrRollbackTooLarge, kerr.InvalidRequest},

		errorMapping{metadata.ErrTopicName, kerr.InvalidTopicException},
		errorMapping{metadata.ErrVersion, kerr.UnsupportedVersion}, // before ErrInvalid, which it comes with
		errorMapping{metadata.ErrInvalid, kerr.UnknownServerError},
		errorMapping{metadata.ErrUnknownEvent, kerr.UnknownServerError},
		errorMapping{metadata.ErrMalformed, kerr.UnknownServerError},
		errorMapping{metadata.ErrISRChangeRefused, kerr.IneligibleReplica},
		errorMapping{metadata.ErrHeadUnknown, kerr.UnknownTopicOrPartition},
		errorMapping{metadata.ErrHeadEpoch, kerr.NotLeaderForPartition},
		errorMapping{metadata.ErrHeadSequence, kerr.KafkaStorageError},
		errorMapping{metadata.ErrHeadPolicy, kerr.KafkaStorageError},
		errorMapping{metadata.ErrHeadInvalid, kerr.UnknownServerError},
		errorMapping{metadata.ErrSnapshot, kerr.UnknownServerError},

		// NOT_CONTROLLER: nothing was done, and the client retries.
		errorMapping{metalog.ErrNotController, kerr.NotController},
		errorMapping{metalog.ErrBusy, kerr.NotController},
		errorMapping{metalog.ErrClosed, kerr.NotController},
		errorMapping{metalog.ErrHalted, kerr.NotController},
		errorMapping{controllerclient.ErrNotSent, kerr.NotController},
		errorMapping{controllerclient.ErrNotServed, kerr.UnsupportedVersion},
		errorMapping{controllerclient.ErrNotRegistered, kerr.StaleBrokerEpoch}, // between nodes only, as the next one
		errorMapping{controllerclient.ErrSender, kerr.InvalidRequest},
		errorMapping{metalog.ErrOffsetOutOfRange, kerr.OffsetOutOfRange},
		errorMapping{metalog.ErrVotersChange, kerr.InvalidRequest},
		errorMapping{metalog.ErrVotersAway, kerr.RequestTimedOut}, // as Kafka for a voter that has not caught up
		errorMapping{metalog.ErrTooLarge, kerr.InvalidRequest},
		errorMapping{metalog.ErrDamaged, kerr.UnknownServerError}, // only at startup
		errorMapping{metalog.ErrBanned, kerr.UnknownServerError},  // only between nodes
		errorMapping{metalog.ErrSuperseded, kerr.UnknownServerError},
		errorMapping{context.DeadlineExceeded, kerr.RequestTimedOut},
		errorMapping{context.Canceled, kerr.RequestTimedOut},
	)
}

// refusalText returns the error message for one item of an admin request: nil for success, and for errors that Kafka returns without one.
func refusalText(err error) *string {
	if err == nil || err == controller.ErrUnknownTopic || err == controller.ErrNoReassignment {
		return nil
	}
	return errorText(err)
}
