package classic

import "time"

// Client identifies the sender of a request, as shown by DescribeGroups.
type Client struct {
	ID   string // client id of the request header
	Host string // "/127.0.0.1", as Kafka prints it
}

// Protocol is one assignment strategy that a member supports, in the member's order of preference.
type Protocol struct {
	Name     string
	Metadata []byte // opaque, except for protocol type "consumer": a subscription
}

// JoinRequest asks to be a member of the next generation.
type JoinRequest struct {
	Group        string
	MemberID     string // empty on the first join
	InstanceID   string // empty for a dynamic member
	Client       Client
	ProtocolType string
	Protocols    []Protocol
	// SessionTimeout is how long a member may be silent before it is removed. RebalanceTimeout is how long a rebalance waits for it to
	// rejoin.
	SessionTimeout, RebalanceTimeout time.Duration
	// RequireKnownMember rejects the first join of a dynamic member with ErrMemberIDRequired (JoinGroup v4+).
	RequireKnownMember bool
	// CanSkipAssignment reports whether the client supports JoinResult.SkipAssignment (JoinGroup v9+).
	CanSkipAssignment bool
	Reason            string // logged
	Connection        uint64 // on which the request has arrived; larger for newer ones. Only consumer groups use it
}

// JoinMember describes one member to the group leader.
type JoinMember struct {
	MemberID   string
	InstanceID string
	Metadata   []byte // for the chosen protocol
}

// JoinResult describes the generation that the member has joined. If the join fails, only MemberID is set.
type JoinResult struct {
	MemberID       string
	Generation     int32
	ProtocolType   string
	Protocol       string
	LeaderID       string
	SkipAssignment bool         // the leader must not assign: a static leader rejoined a stable group
	Members        []JoinMember // set only for the leader
}

// Assignment is the assignment that the leader computed for one member.
type Assignment struct {
	MemberID string
	Data     []byte
}

// SyncRequest requests the member's assignment. The leader's request carries the assignments of all members.
type SyncRequest struct {
	Group        string
	MemberID     string
	InstanceID   string
	Generation   int32
	ProtocolType *string // nil before SyncGroup v5
	Protocol     *string
	Assignments  []Assignment
}

// SyncResult is a member's assignment.
type SyncResult struct {
	ProtocolType string
	Protocol     string
	Assignment   []byte
}

// HeartbeatRequest keeps a member's session alive.
type HeartbeatRequest struct {
	Group      string
	MemberID   string
	InstanceID string
	Generation int32
}

// LeaveMember names a member to remove: by member id, or by instance id with an empty member id (removal by an administrator).
type LeaveMember struct {
	MemberID   string
	InstanceID string
	Reason     string
}

// Description describes a group for DescribeGroups.
type Description struct {
	Group        string
	State        State
	ProtocolType string
	Protocol     string // set only in state Stable
	Members      []MemberDescription
}

// MemberDescription describes one member. Metadata and Assignment are set only in state Stable.
type MemberDescription struct {
	MemberID   string
	InstanceID string
	Client     Client
	Metadata   []byte
	Assignment []byte
}

// State is the state of a group.
type State int8

// The states of a classic group. Dead groups are never kept: Dead is the state reported for a group that does not exist.
const (
	Dead State = iota
	Empty
	PreparingRebalance
	CompletingRebalance
	Stable
)

var stateNames = [...]string{"Dead", "Empty", "PreparingRebalance", "CompletingRebalance", "Stable"}

// String returns Kafka's name of the state.
func (s State) String() string {
	if s < 0 || int(s) >= len(stateNames) {
		return "Unknown"
	}
	return stateNames[s]
}
