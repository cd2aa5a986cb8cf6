package core

import (
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Errors of the protocol. Those that callers see wrap one of them.
var (
	// ErrNotController: this node does not lead the log, and the proposal was not appended.
	ErrNotController = errors.New("not the controller")
	// ErrBusy: a queue is full; the proposal was not appended.
	ErrBusy = errors.New("metadata log is busy")
	// ErrHalted: the log found an invariant violated, its files damaged or an entry that it cannot apply. The process must stop.
	ErrHalted = errors.New("metadata log halted")
	// ErrDamaged: this member's files are damaged and cannot be repaired from other members.
	ErrDamaged = errors.New("metadata log damaged")
	// ErrChain: entries that should follow each other do not. It wraps ErrDamaged.
	ErrChain = fmt.Errorf("%w: the log's entries do not follow each other", ErrDamaged)
	// ErrVotersChange: the change of voters violates M12.
	ErrVotersChange = errors.New("change of voters refused")
	// ErrVotersAway: a majority of the new voters does not answer or lacks entries (M27). The change may succeed later.
	ErrVotersAway = errors.New("change of voters refused: a majority of the new voters does not answer or has not caught up")
)

// Member is a node together with its disk. A node whose disk was wiped is another member (M13).
type Member = metadata.Voter

// Ballot identifies one attempt to lead: the Raft term of the claim, the member and its process. Ballots are ordered by term only, and two
// ballots of the same term are the same only if all fields are equal (M1).
type Ballot struct {
	Term   uint64
	Member Member
	// Nonce is a random number that each process draws when it starts.
	Nonce uint64
}

// IsZero reports whether the ballot is empty, as before the first promise.
func (b Ballot) IsZero() bool { return b == Ballot{} }

func (b Ballot) String() string {
	return fmt.Sprintf("%d/%d/%08x", b.Term, b.Member.NodeID, uint32(b.Nonce))
}

// HashSize is the size of a Hash in bytes.
const HashSize = 16

// Hash is the first half of a SHA-256 over an entry and the hash of the entry before: equal hashes at equal offsets mean equal history.
type Hash [HashSize]byte

// EntryType is the type of a log entry. Zero is invalid, so that zeroed bytes are never an entry.
type EntryType uint8

// The types of entries.
const (
	// EntryEvent holds one metadata event as JSON.
	EntryEvent EntryType = 1
	// EntryEpochStart is the first entry of a ballot; its payload is the ballot.
	EntryEpochStart EntryType = 2
	// EntryVoters sets the voters: a metadata.VotersChanged as JSON.
	EntryVoters EntryType = 3
	// EntryImageHash holds the hash of the image at the entry before. A node whose image differs halts.
	EntryImageHash EntryType = 4
	// EntryNoop changes nothing.
	EntryNoop EntryType = 5
)

// Valid reports whether this build knows the type.
func (t EntryType) Valid() bool { return t >= EntryEvent && t <= EntryNoop }

func (t EntryType) String() string {
	switch t {
	case EntryEvent:
		return "event"
	case EntryEpochStart:
		return "epoch-start"
	case EntryVoters:
		return "voters"
	case EntryImageHash:
		return "image-hash"
	case EntryNoop:
		return "noop"
	}
	return fmt.Sprintf("unknown(%d)", uint8(t))
}

// Entry is one entry of the log. Payload must not be modified.
type Entry struct {
	Type   EntryType
	Epoch  uint64
	Offset int64
	// PrevHash is the Hash of the entry at Offset-1, zero at offset 0.
	PrevHash Hash
	// Hash is computed, not stored: see EntryHash.
	Hash Hash
	// More is set if the next entry belongs to the same proposal. Such a group is written, sent and committed as a whole (M23).
	More    bool
	Payload []byte
}

// NewEntry is an entry that has no offset yet.
type NewEntry struct {
	Type    EntryType
	Payload []byte
}

// EpochSpan is one epoch of a log's lineage. Start is the offset of its first entry.
type EpochSpan struct {
	Epoch uint64
	Start int64
}

// Position is a position between two entries, described by the entry before it. End is that entry's offset plus one.
type Position struct {
	End   int64
	Epoch uint64
	Hash  Hash
}

// Fault is set on a member whose disk may have lost the entries from an offset on. Such a member does not count (M16).
type Fault struct {
	From int64
}

// VoterSet is a set of voters and the offset of the entry that set it; -1 for the founders.
type VoterSet struct {
	Offset  int64
	Members []Member
}

// Has reports whether the member votes.
func (v VoterSet) Has(m Member) bool {
	for _, x := range v.Members {
		if x == m {
			return true
		}
	}
	return false
}

// Majority returns the number of voters that form a majority.
func (v VoterSet) Majority() int { return len(v.Members)/2 + 1 }

// Role is the role of a member in the promised ballot.
type Role uint8

// The roles, in the order in which a leader passes through them.
const (
	RoleFollower Role = iota
	// RoleFencing: collecting promises.
	RoleFencing
	// RoleAdopting: fetching the best log.
	RoleAdopting
	// RoleOpening: the epoch's first entry is not committed yet.
	RoleOpening
	// RoleLeader: serving proposals.
	RoleLeader
)

func (r Role) String() string {
	return [...]string{"follower", "fencing", "adopting", "opening", "leader"}[r]
}
