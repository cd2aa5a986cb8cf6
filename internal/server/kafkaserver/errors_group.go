package kafkaserver

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

func init() {
	mapErrors(
		errorMapping{group.ErrInvalidGroupID, kerr.InvalidGroupID},
		errorMapping{group.ErrInvalidSessionTimeout, kerr.InvalidSessionTimeout},
		errorMapping{group.ErrInvalidRequest, kerr.InvalidRequest},
		errorMapping{group.ErrUnknownMember, kerr.UnknownMemberID},
		errorMapping{group.ErrMemberIDRequired, kerr.MemberIDRequired},
		errorMapping{group.ErrFencedInstance, kerr.FencedInstanceID},
		errorMapping{group.ErrIllegalGeneration, kerr.IllegalGeneration},
		errorMapping{group.ErrInconsistentProtocol, kerr.InconsistentGroupProtocol},
		errorMapping{group.ErrRebalanceInProgress, kerr.RebalanceInProgress},
		errorMapping{group.ErrGroupFull, kerr.GroupMaxSizeReached},
		errorMapping{group.ErrGroupNotFound, kerr.GroupIDNotFound},
		errorMapping{group.ErrGroupNotEmpty, kerr.NonEmptyGroup},
		errorMapping{group.ErrSubscribed, kerr.GroupSubscribedToTopic},
		errorMapping{group.ErrUnknownTopic, kerr.UnknownTopicOrPartition},
		errorMapping{group.ErrMetadataTooLarge, kerr.OffsetMetadataTooLarge},
		errorMapping{statelog.ErrStateFull, kerr.PolicyViolation},
		errorMapping{group.ErrRecordTooLarge, kerr.MessageTooLarge},
		errorMapping{statelog.ErrLoading, kerr.CoordinatorLoadInProgress},
		errorMapping{statelog.ErrNotCoordinator, kerr.NotCoordinator},
		errorMapping{statelog.ErrNotAvailable, kerr.CoordinatorNotAvailable},
		errorMapping{group.ErrStaleConnection, kerr.CoordinatorNotAvailable}, // the connection is closed instead
		errorMapping{group.ErrStopped, kerr.CoordinatorNotAvailable},
		errorMapping{statelog.ErrCorruptRecord, kerr.KafkaStorageError},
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
