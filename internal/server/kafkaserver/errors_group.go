package kafkaserver

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/group/classic"
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

func init() {
	mapErrors(
		errorMapping{group.ErrInvalidGroupID, kerr.InvalidGroupID},
		errorMapping{group.ErrInvalidSessionTimeout, kerr.InvalidSessionTimeout},
		errorMapping{classic.ErrInvalidRequest, kerr.InvalidRequest},
		errorMapping{classic.ErrUnknownMember, kerr.UnknownMemberID},
		errorMapping{classic.ErrMemberIDRequired, kerr.MemberIDRequired},
		errorMapping{classic.ErrFencedInstance, kerr.FencedInstanceID},
		errorMapping{classic.ErrIllegalGeneration, kerr.IllegalGeneration},
		errorMapping{classic.ErrInconsistentProtocol, kerr.InconsistentGroupProtocol},
		errorMapping{classic.ErrRebalanceInProgress, kerr.RebalanceInProgress},
		errorMapping{classic.ErrGroupFull, kerr.GroupMaxSizeReached},
		errorMapping{group.ErrGroupNotFound, kerr.GroupIDNotFound},
		errorMapping{group.ErrGroupNotEmpty, kerr.NonEmptyGroup},
		errorMapping{offsets.ErrSubscribed, kerr.GroupSubscribedToTopic},
		errorMapping{offsets.ErrUnknownTopic, kerr.UnknownTopicOrPartition},
		errorMapping{offsets.ErrMetadataTooLarge, kerr.OffsetMetadataTooLarge},
		errorMapping{statelog.ErrStateFull, kerr.PolicyViolation},
		errorMapping{group.ErrRecordTooLarge, kerr.MessageTooLarge},
		errorMapping{statelog.ErrLoading, kerr.CoordinatorLoadInProgress},
		errorMapping{statelog.ErrNotCoordinator, kerr.NotCoordinator},
		errorMapping{statelog.ErrNotAvailable, kerr.CoordinatorNotAvailable},
		errorMapping{group.ErrStaleConnection, kerr.CoordinatorNotAvailable}, // the connection is closed instead
		errorMapping{group.ErrStopped, kerr.CoordinatorNotAvailable},
		errorMapping{statelog.ErrCorruptRecord, kerr.KafkaStorageError},
		errorMapping{group.ErrProtocolDisabled, kerr.UnsupportedVersion},

		errorMapping{consumer.ErrInvalidRequest, kerr.InvalidRequest},
		errorMapping{consumer.ErrUnsupportedAssignor, kerr.UnsupportedAssignor},
		errorMapping{consumer.ErrInvalidRegex, kerr.InvalidRegularExpression},
		errorMapping{consumer.ErrUnknownMember, kerr.UnknownMemberID},
		errorMapping{consumer.ErrFencedEpoch, kerr.FencedMemberEpoch},
		errorMapping{consumer.ErrStaleEpoch, kerr.StaleMemberEpoch},
		errorMapping{consumer.ErrUnreleasedInstance, kerr.UnreleasedInstanceID},
		errorMapping{consumer.ErrFencedInstance, kerr.FencedInstanceID},
		errorMapping{consumer.ErrGroupFull, kerr.GroupMaxSizeReached},
		errorMapping{consumer.ErrOldCommitVersion, kerr.UnsupportedVersion},
		errorMapping{consumer.ErrIllegalGeneration, kerr.IllegalGeneration},
		errorMapping{consumer.ErrRebalanceInProgress, kerr.RebalanceInProgress},
		errorMapping{consumer.ErrInconsistentProtocol, kerr.InconsistentGroupProtocol},
		errorMapping{consumer.ErrMemberIDRequired, kerr.MemberIDRequired},
		errorMapping{consumer.ErrNotConvertible, kerr.GroupIDNotFound},
		errorMapping{consumer.ErrStaleConnection, kerr.CoordinatorNotAvailable}, // the connection is closed instead
	)
}

// groupCode returns the error code for an error of the group coordinator. A wait that is cancelled by a shutdown is
// retriable. A retriable error of the coordinator may wrap its cause, such as too few in-sync replicas, whose own code
// is fatal to group members and transactional producers.
func groupCode(err error) int16 {
	for _, own := range []error{statelog.ErrNotCoordinator, statelog.ErrLoading, statelog.ErrNotAvailable} {
		if errors.Is(err, own) {
			return errorCode(own)
		}
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return kerr.CoordinatorNotAvailable.Code
	}
	return errorCode(err)
}

// instanceOf returns a static member's instance ID, or "" for a dynamic member. An empty instance ID is invalid.
func instanceOf(id *string) (string, error) {
	switch {
	case id == nil:
		return "", nil
	case *id == "":
		return "", group.ErrInvalidRequest
	default:
		return *id, nil
	}
}

// instancePtr converts an instance ID to its form in the protocol.
func instancePtr(id string) *string {
	if id == "" {
		return nil
	}
	return &id
}

// clientOf returns the client's identity, as shown by DescribeGroups.
func clientOf(r *request) group.Client {
	return group.Client{ID: r.clientName(), Host: "/" + r.host}
}
