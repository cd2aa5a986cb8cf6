package catalog

import (
	"context"
	"errors"
	"iter"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kbin"
)

// MaxGroupOffsets is the most offsets in one Group.
const MaxGroupOffsets = 1000

// Group holds offsets of a group. A group with more than MaxGroupOffsets is stored as several consecutive ones.
type Group struct {
	ID string
	// Share is set for a share group, whose offsets are start offsets.
	Share   bool
	Offsets []Offset
}

// Offset is the position of a group in a partition. It may be outside the partition's saved records, or in a topic that the backup lacks or
// has excluded.
type Offset struct {
	Topic     uuid.UUID
	Partition int32
	Offset    int64
	// Metadata and CommitMs are empty for share groups.
	Metadata string
	CommitMs int64
}

const flagShare = 1

var errGroup = errors.New("malformed offsets of a group")

// ReadGroups yields the groups that have offsets. It ends after an error.
func (d *Descriptor) ReadGroups(ctx context.Context, s objstore.Store) iter.Seq2[Group, error] {
	return records(sectionReader{ctx: ctx, store: s, d: d, name: sectionGroups, parts: d.Parts.Groups}, DecodeGroup)
}

// AppendTo appends the stored form of a group that has at most MaxGroupOffsets. It is binary, because ids and metadata need not be UTF-8.
func (g *Group) AppendTo(b []byte) []byte {
	var flags int8
	if g.Share {
		flags = flagShare
	}
	b = kbin.AppendCompactString(kbin.AppendInt8(b, flags), g.ID)
	b = kbin.AppendInt16(b, int16(len(g.Offsets)))
	for _, o := range g.Offsets {
		b = kbin.AppendInt32(kbin.AppendUuid(b, o.Topic), o.Partition)
		b = kbin.AppendInt64(kbin.AppendInt64(b, o.Offset), o.CommitMs)
		b = kbin.AppendCompactString(b, o.Metadata)
	}
	return b
}

// DecodeGroup reads what AppendTo has written.
func DecodeGroup(data []byte) (Group, error) {
	r := kbin.Reader{Src: data}
	flags := r.Int8()
	g := Group{Share: flags == flagShare, ID: r.CompactString()}
	count := int(r.Int16())
	for len(g.Offsets) < min(count, MaxGroupOffsets) && r.Ok() {
		g.Offsets = append(g.Offsets, Offset{Topic: r.Uuid(), Partition: r.Int32(), Offset: r.Int64(), CommitMs: r.Int64(), Metadata: r.CompactString()})
	}
	if !r.Ok() || len(r.Src) > 0 || len(g.Offsets) != count || flags&^flagShare != 0 {
		return Group{}, errGroup
	}
	return g, nil
}
