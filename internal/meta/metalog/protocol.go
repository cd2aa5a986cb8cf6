package metalog

import "github.com/chronik-io/chronik/internal/meta/metalog/core"

// The types of the protocol that callers of this package use. Package core describes them.
type (
	Member   = core.Member
	Ballot   = core.Ballot
	Hash     = core.Hash
	Entry    = core.Entry
	Fault    = core.Fault
	VoterSet = core.VoterSet
	Role     = core.Role
	Message  = core.Message
	PeerBoot = core.PeerBoot
)

// Constants of the protocol that callers use.
const (
	HashSize = core.HashSize

	EntryEvent     = core.EntryEvent
	EntryVoters    = core.EntryVoters
	EntryImageHash = core.EntryImageHash

	RoleFollower = core.RoleFollower
	RoleOpening  = core.RoleOpening
	RoleLeader   = core.RoleLeader

	MsgFence = core.MsgFence
)

// Errors of the protocol, which methods of Log return.
var (
	ErrNotController = core.ErrNotController
	ErrBusy          = core.ErrBusy
	ErrHalted        = core.ErrHalted
	ErrDamaged       = core.ErrDamaged
	ErrVotersChange  = core.ErrVotersChange
	ErrVotersAway    = core.ErrVotersAway
)
