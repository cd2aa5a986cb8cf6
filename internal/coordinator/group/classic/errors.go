package classic

import "errors"

// Refusals of a group.
var (
	// ErrInvalidRequest is returned when a field cannot be stored, such as a name that is too long, or does not fit the others.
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
	// ErrGroupFull is returned when the group already has its maximum number of members.
	ErrGroupFull = errors.New("group is at its maximum size")
)
