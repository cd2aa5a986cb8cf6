package consumer

import (
	"iter"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Host is what a group needs from its coordinator. Its methods must not call the group.
type Host interface {
	// Now returns the time of the current request.
	Now() time.Time
	// Settings returns the group's settings. It is called for every heartbeat.
	Settings() config.ConsumerGroup
	// Topic returns the id and the number of partitions of a topic, or 0 partitions if it does not exist.
	Topic(name string) (id uuid.UUID, partitions int32)
	// NewMemberID returns an id that no member has had.
	NewMemberID() string
	// Append adds records to the log in order, in one batch or several. If it fails after it has added some, the host must drop the group.
	Append(records []statelog.Record) error
}

// Member epochs with a special meaning in a heartbeat.
const (
	JoinEpoch        = 0
	LeaveEpoch       = -1
	StaticLeaveEpoch = -2 // the instance will return (C12)
)

// Client identifies the sender of a request.
type Client struct{ ID, Host string }

// HeartbeatRequest is a ConsumerGroupHeartbeat. A nil field is unchanged since the last heartbeat.
type HeartbeatRequest struct {
	MemberID           string
	AssignID           bool // version 0: a member that joins without an id gets one
	Epoch              int32
	InstanceID, Rack   *string
	RebalanceTimeoutMs int32 // -1: unchanged
	Topics             []string
	Regex              *string // empty: none
	Assignor           *string
	Owned              assign.Assignment // in any order
	Client             Client
	Connection         uint64 // on which the request has arrived; larger for newer ones (C11)
}

// HeartbeatResult answers a heartbeat.
type HeartbeatResult struct {
	MemberID   string
	Epoch      int32
	Interval   time.Duration
	Assignment assign.Assignment // nil: unchanged
	Regex      string            // the member's regular expression, for the host to resolve
}

// Commit describes an OffsetCommit or a TxnOffsetCommit.
type Commit struct {
	MemberID, InstanceID string
	Epoch                int32 // or generation
	Transactional        bool
	OldVersion           bool                        // OffsetCommit before version 9
	Partitions           iter.Seq2[uuid.UUID, int32] // topic ids and partitions
}

// Removal reports a member whose time was up.
type Removal struct{ MemberID, Reason string }

// Protocol is an assignment strategy of a classic member, with its subscription.
type Protocol struct {
	Name     string
	Metadata []byte
}

// ProtocolType is the only protocol type that classic members of a consumer group can have.
const ProtocolType = "consumer"

// JoinRequest is a JoinGroup. The host has checked the range of the session timeout.
type JoinRequest struct {
	MemberID, InstanceID             string
	Client                           Client
	ProtocolType                     string
	Protocols                        []Protocol
	SessionTimeout, RebalanceTimeout time.Duration
	RequireKnownMember               bool   // version 4 and later
	Connection                       uint64 // as in HeartbeatRequest
}

// JoinResult answers a JoinGroup. No member is the leader.
type JoinResult struct {
	MemberID   string
	Generation int32
	Protocol   string
}

// Caller identifies the sender of a classic Heartbeat or SyncGroup.
type Caller struct {
	MemberID, InstanceID string
	Generation           int32
}

// SyncResult answers a SyncGroup.
type SyncResult struct {
	Protocol   string
	Assignment []byte
}

// Leaver names a member in a LeaveGroup. An administrator may give only the instance id.
type Leaver struct{ MemberID, InstanceID string }

// ClassicGroup is a classic group of protocol type "consumer", before or after a conversion.
type ClassicGroup struct {
	Generation int32
	Protocol   string // empty before the first generation
	Members    []ClassicMember
}

// ClassicMember is a member of a ClassicGroup.
type ClassicMember struct {
	ID, InstanceID                   string
	Client                           Client
	SessionTimeout, RebalanceTimeout time.Duration
	Protocols                        []Protocol
	Assignment                       []byte // empty if it has none
}

// State is the state of a group, by Kafka's name.
type State string

// The states of a group.
const (
	Empty       State = "Empty"
	Assigning   State = "Assigning"   // the target is out of date
	Reconciling State = "Reconciling" // a member has not reached its target
	Stable      State = "Stable"
)

// Description describes a group for ConsumerGroupDescribe. Its slices and maps are read-only, and stay valid when the group changes.
type Description struct {
	State                  State
	Epoch, AssignmentEpoch int32
	Assignor               string
	Members                []MemberDescription // by id
}

// MemberDescription describes a member. InstanceID, Rack and Regex are empty if it has none.
type MemberDescription struct {
	ID, InstanceID, Rack string
	Epoch                int32
	Client               Client
	Topics               []string
	Regex                string
	Assignment, Target   assign.Assignment
	Classic              bool
	Held                 assign.Assignment // Assignment, and the partitions that the member has yet to give up
}
