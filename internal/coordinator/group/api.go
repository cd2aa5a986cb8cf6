package group

import (
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/classic"
	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
)

// The requests and results of the classic protocol. Consumer groups answer them too while their members migrate.
type (
	Client            = classic.Client
	Protocol          = classic.Protocol
	JoinRequest       = classic.JoinRequest
	JoinMember        = classic.JoinMember
	JoinResult        = classic.JoinResult
	Assignment        = classic.Assignment
	SyncRequest       = classic.SyncRequest
	SyncResult        = classic.SyncResult
	HeartbeatRequest  = classic.HeartbeatRequest
	LeaveMember       = classic.LeaveMember
	Description       = classic.Description
	MemberDescription = classic.MemberDescription
	State             = classic.State
)

// The states of a classic group.
const (
	Dead                = classic.Dead
	Empty               = classic.Empty
	PreparingRebalance  = classic.PreparingRebalance
	CompletingRebalance = classic.CompletingRebalance
	Stable              = classic.Stable
)

// The parts of requests and results that concern offsets.
type (
	CommitOffset    = offsets.Commit
	TopicPartitions = offsets.TopicPartitions
	TopicOffsets    = offsets.TopicOffsets
	PartitionOffset = offsets.PartitionOffset
)

// CommitRequest stores offsets. A simple consumer or an administrator sends generation -1 and no member id.
type CommitRequest struct {
	Group      string
	MemberID   string
	InstanceID string
	Generation int32 // in a consumer group: the member's epoch
	// BeforeEpochs is set if the sender's protocol has no member epochs (OffsetCommit before version 9).
	BeforeEpochs bool
	Retention    time.Duration // negative: offsets.retention.minutes
	Offsets      []CommitOffset
	Placed       func() // called once later requests see the offsets, before they are durable; must not block; may be nil
}

func (r *CommitRequest) committer() classic.Committer {
	return classic.Committer{MemberID: r.MemberID, InstanceID: r.InstanceID, Generation: r.Generation}
}

// Fetcher is the sender of an OffsetFetch. Only members of consumer groups identify themselves.
type Fetcher struct {
	MemberID string
	Epoch    int32
}

// anyone is a sender that is not a member.
var anyone = Fetcher{Epoch: -1}

// Listing describes a group for ListGroups.
type Listing struct {
	Group        string
	Kind         Kind
	ProtocolType string
	State        string // Kafka's name
}
