package group

import "errors"

// Errors returned by the coordinator. internal/server/kafkaserver maps each of them to Kafka's error code.
var (
	// ErrInvalidGroupID is returned when the group id is empty where a group is required, or too long to be stored.
	ErrInvalidGroupID = errors.New("invalid group id")
	// ErrInvalidSessionTimeout is returned when the session timeout is outside group.min.session.timeout.ms ..
	// group.max.session.timeout.ms.
	ErrInvalidSessionTimeout = errors.New("session timeout out of range")
	// ErrInvalidRequest is returned when a field cannot be stored, such as a name that is too long.
	ErrInvalidRequest = errors.New("invalid group request")
	// ErrUnknownMember is returned when the group has no such member. The client has to rejoin without a member id.
	ErrUnknownMember = errors.New("unknown member")
	// ErrMemberIDRequired is returned for the first join of a member. The client has to rejoin with JoinResult.MemberID.
	ErrMemberIDRequired = errors.New("member id required")
	// ErrFencedInstance is returned when another member has taken over this static member's instance id.
	ErrFencedInstance = errors.New("instance id is fenced")
	// ErrIllegalGeneration is returned when the request's generation is not the group's.
	ErrIllegalGeneration = errors.New("illegal generation")
	// ErrInconsistentProtocol is returned when the protocol type differs from the group's, or no protocol is supported by all members.
	ErrInconsistentProtocol = errors.New("inconsistent group protocol")
	// ErrRebalanceInProgress is returned when the member has to join the next generation.
	ErrRebalanceInProgress = errors.New("rebalance in progress")
	// ErrGroupFull is returned when the group already has group.max.size members.
	ErrGroupFull = errors.New("group is at its maximum size")
	// ErrGroupNotFound is returned when the group does not exist.
	ErrGroupNotFound = errors.New("group not found")
	// ErrGroupNotEmpty is returned when the group has members, so that neither it nor its offsets can be deleted.
	ErrGroupNotEmpty = errors.New("group is not empty")
	// ErrSubscribed is returned when a member is subscribed to the topic whose offset is to be deleted.
	ErrSubscribed = errors.New("group is subscribed to the topic")
	// ErrUnknownTopic is returned for an offset of a topic that was deleted, or has another name, since the request arrived.
	ErrUnknownTopic = errors.New("unknown topic")
	// ErrMetadataTooLarge is returned when the commit metadata exceeds offset.metadata.max.bytes.
	ErrMetadataTooLarge = errors.New("offset metadata too large")
	// ErrRecordTooLarge is returned when a group's metadata does not fit into one batch of the internal topic.
	ErrRecordTooLarge = errors.New("group metadata record too large")
	// ErrStaleConnection is returned for offsets of a transaction on a connection that their producer has replaced (T9).
	ErrStaleConnection = errors.New("producer has used a newer connection")

	// ErrStopped is returned when the coordinator is shutting down.
	ErrStopped = errors.New("coordinator is stopped")
)
