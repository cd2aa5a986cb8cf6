package copied

import "github.com/chronik-io/chronik/internal/uuid"

// Partition names a partition by the id that its topic has in this cluster. A topic that is copied again has another one.
type Partition struct {
	Topic uuid.UUID
	Index int32
}

// Offset is the position of a group in a partition. It has no leader epoch: one of the source can stall a consumer here.
type Offset struct {
	Partition
	Offset   int64 // in a Request, Keep leaves what is stored
	Metadata string
}

// Keep is the offset of a partition in which the source's position is not known.
const Keep = -1

// Group holds offsets of one group.
type Group struct {
	ID      string
	Offsets []Offset
}

// Request is what a round has read.
type Request struct {
	Tag
	// Last marks the last round before a promotion. It also writes unchanged offsets, so that no reload forgets its number.
	Last bool
	// Complete holds the partitions in which the source has no other offsets of these groups. Copies of other offsets are deleted.
	Complete map[Partition]bool
	Groups   []Group
}

// Refusal says why a coordinator has left a whole group as it is.
type Refusal int8

// The refusals. Their numbers are sent between nodes.
const (
	Accepted    Refusal = iota
	HasMembers          // the group has members here
	ShareGroup          // the id belongs to a share group here
	OlderRound          // the coordinator has stored a later round
	Unavailable         // see Result.Error; the offsets may have been stored
)

// Result says what became of the offsets of one group.
type Result struct {
	Refusal Refusal
	Error   string
	// Changed counts the offsets that were stored with another value, or deleted.
	Changed int
	// Closed counts the offsets of topics that the mirror no longer copies.
	Closed int
	// Own counts the offsets that were left because they were committed here.
	Own int
}
