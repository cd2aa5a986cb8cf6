package consumer

import "errors"

// Errors of a group, each with Kafka's error code. Most are wrapped with a text for the client. Errors of Host.Append are passed on.
var (
	// ErrInvalidRequest is INVALID_REQUEST.
	ErrInvalidRequest = errors.New("invalid request")
	// ErrUnsupportedAssignor is UNSUPPORTED_ASSIGNOR.
	ErrUnsupportedAssignor = errors.New("unsupported assignor")
	// ErrInvalidRegex is INVALID_REGULAR_EXPRESSION.
	ErrInvalidRegex = errors.New("invalid regular expression")
	// ErrUnknownMember is UNKNOWN_MEMBER_ID.
	ErrUnknownMember = errors.New("unknown member")
	// ErrFencedEpoch is FENCED_MEMBER_EPOCH: the member must give up its partitions and join again.
	ErrFencedEpoch = errors.New("member epoch is fenced")
	// ErrStaleEpoch is STALE_MEMBER_EPOCH: the member may retry with the epoch of its next heartbeat.
	ErrStaleEpoch = errors.New("member epoch is stale")
	// ErrUnreleasedInstance is UNRELEASED_INSTANCE_ID.
	ErrUnreleasedInstance = errors.New("instance id is in use")
	// ErrFencedInstance is FENCED_INSTANCE_ID.
	ErrFencedInstance = errors.New("instance id is fenced")
	// ErrGroupFull is GROUP_MAX_SIZE_REACHED.
	ErrGroupFull = errors.New("group is at its maximum size")
	// ErrOldCommitVersion is UNSUPPORTED_VERSION.
	ErrOldCommitVersion = errors.New("members of the consumer protocol must use OffsetCommit version 9 or later")
	// ErrIllegalGeneration is ILLEGAL_GENERATION.
	ErrIllegalGeneration = errors.New("illegal generation")
	// ErrRebalanceInProgress is REBALANCE_IN_PROGRESS.
	ErrRebalanceInProgress = errors.New("rebalance in progress")
	// ErrInconsistentProtocol is INCONSISTENT_GROUP_PROTOCOL.
	ErrInconsistentProtocol = errors.New("inconsistent group protocol")
	// ErrMemberIDRequired is MEMBER_ID_REQUIRED. The client has to join again with JoinResult.MemberID.
	ErrMemberIDRequired = errors.New("member id required")
	// ErrNotConvertible is GROUP_ID_NOT_FOUND: the classic group cannot become a consumer group.
	ErrNotConvertible = errors.New("cannot convert the classic group")
	// ErrStaleConnection has no code: the request must not be answered, and its connection is closed (C11).
	ErrStaleConnection = errors.New("member has used a newer connection")
)
