package round

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Name names a partition in both clusters.
type Name struct {
	Topic string
	Index int32
}

// Partition is a local partition of a topic that is copying or paused.
type Partition struct {
	Name
	TopicID        uuid.UUID // in this cluster
	Halted, Paused bool

	// Reported is set if the partition's leader has reported the other fields.
	Reported  bool
	FirstCopy bool  // it has not reached the source's end yet
	Start     int64 // log start offset
	Stable    int64 // last stable offset
	Committed int64 // high watermark
	// Trouble says why the leader cannot tell now that it follows the same log (X7). It keeps a promotion waiting.
	Trouble string
	// Incomplete says what the copy lacks because of damage. It keeps a promotion waiting, and ends it if
	// Lasting is set.
	Incomplete string
	Lasting    bool
}

// ID returns the name by which coordinators know the partition.
func (p *Partition) ID() copied.Partition { return copied.Partition{Topic: p.TopicID, Index: p.Index} }

// Position is an offset in a partition.
type Position struct {
	Name
	Offset int64
}

// Group is a group on the source.
type Group struct {
	ID      string
	Members bool
	Offsets []Offset // all that it has, at most one for each partition
	Err     error    // why they could not be read
}

// Offset is a committed offset on the source.
type Offset struct {
	Name
	Offset   int64 // negative if there is none
	Metadata string
	Unstable bool // an open transaction may replace it
}

// Digest returns a checksum of the group's offsets in the topics that wanted accepts, in any order. It is 0 if there are none.
func (g *Group) Digest(wanted func(topic string) bool) (sum uint64) {
	var b []byte
	for _, o := range g.Offsets {
		if o.Offset < 0 || !wanted(o.Topic) {
			continue
		}
		b = binary.AppendVarint(binary.AppendVarint(b[:0], o.Offset), int64(o.Index))
		for _, s := range [...]string{g.ID, o.Topic, o.Metadata} {
			b = append(binary.AppendUvarint(b, uint64(len(s))), s...)
		}
		h := sha256.Sum256(b)
		sum += binary.BigEndian.Uint64(h[:])
	}
	return sum
}
