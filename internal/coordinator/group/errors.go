package group

import (
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/coordinator/group/classic"
	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// Errors returned by the coordinator. internal/server/kafkaserver maps each of them to Kafka's error code.
var (
	// ErrInvalidGroupID is returned when the group id is empty where a group is required, or too long to be stored.
	ErrInvalidGroupID = errors.New("invalid group id")
	// ErrInvalidSessionTimeout is returned when the session timeout is outside group.min.session.timeout.ms ..
	// group.max.session.timeout.ms.
	ErrInvalidSessionTimeout = errors.New("session timeout out of range")
	// ErrGroupNotFound is returned when the group does not exist, or is of another kind than the request needs.
	ErrGroupNotFound = errors.New("group not found")
	// ErrGroupNotEmpty is returned when the group has members, so that neither it nor its offsets can be deleted.
	ErrGroupNotEmpty = errors.New("group is not empty")
	// ErrRecordTooLarge is returned when a group's metadata does not fit into one batch of the internal topic.
	ErrRecordTooLarge = errors.New("group metadata record too large")
	// ErrStaleConnection is returned for offsets of a transaction on a connection that their producer has replaced (T9).
	ErrStaleConnection = errors.New("producer has used a newer connection")
	// ErrProtocolDisabled is returned for a kind of group that the metadata.version or the settings do not allow.
	ErrProtocolDisabled = errors.New("this group protocol is not enabled")
	// ErrStopped is returned when the coordinator is shutting down.
	ErrStopped = errors.New("coordinator is stopped")
)

// Errors of the classic protocol and of single offsets, which the coordinator passes on.
var (
	ErrInvalidRequest       = classic.ErrInvalidRequest
	ErrUnknownMember        = classic.ErrUnknownMember
	ErrMemberIDRequired     = classic.ErrMemberIDRequired
	ErrFencedInstance       = classic.ErrFencedInstance
	ErrIllegalGeneration    = classic.ErrIllegalGeneration
	ErrInconsistentProtocol = classic.ErrInconsistentProtocol
	ErrRebalanceInProgress  = classic.ErrRebalanceInProgress
	ErrGroupFull            = classic.ErrGroupFull
	ErrSubscribed           = offsets.ErrSubscribed
	ErrUnknownTopic         = offsets.ErrUnknownTopic
	ErrMetadataTooLarge     = offsets.ErrMetadataTooLarge
)

// unavailable converts the error of a failed append into one that clients retry. It returns nil for nil.
func unavailable(err error) error {
	if err == nil {
		return nil
	}
	for _, own := range []error{ErrRecordTooLarge, statelog.ErrNotCoordinator, ErrStopped, statelog.ErrNotAvailable} {
		if errors.Is(err, own) {
			return err
		}
	}
	if errors.Is(err, partition.ErrTooLarge) { // for a segment or the WAL; a retry would not help
		return fmt.Errorf("%w: %w", ErrRecordTooLarge, err)
	}
	return fmt.Errorf("%w: %w", statelog.ErrNotAvailable, err)
}
