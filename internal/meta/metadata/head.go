package metadata

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"strconv"

	"github.com/chronik-io/chronik/internal/uuid"
)

// ManifestRef names a manifest among the objects of a partition, and says what it must contain. The zero value stands for no manifest.
type ManifestRef struct {
	// Sequence, Epoch and Random are the parts of the object's name (S2). Sequence is at least 1.
	Sequence int64  `json:"sequence"`
	Epoch    int32  `json:"epoch"`
	Random   uint64 `json:"random,string"`
	// Size is the length of the object in bytes.
	Size     int64  `json:"size"`
	Checksum uint32 `json:"checksum"`
}

// IsZero reports whether there is no manifest.
func (m ManifestRef) IsZero() bool { return m == ManifestRef{} }

// Head says what the store has of a partition (S1). Heads are entities of their own: a change of one changes nothing in its Partition.
type Head struct {
	// Sequence is the last sequence number that was used, 0 for none. The objects of the next head are named with Sequence+1 (S2).
	Sequence int64 `json:"sequence"`
	// LeaderEpoch is the leader epoch in which the head last changed.
	LeaderEpoch int32 `json:"leaderEpoch"`
	// Manifest is zero if no chunks are stored. LogStart is then at least End.
	Manifest ManifestRef `json:"manifest,omitzero"`
	// LogStart is the first offset that counts, and the one that clients of a tiered log see (S8). It may be above End, and above the
	// first chunk of the manifest.
	LogStart int64 `json:"logStart"`
	// End is the stored end E, and EndEpoch the leader epoch of the offset E-1, or -1 if that is unknown.
	End      int64 `json:"end"`
	EndEpoch int32 `json:"endEpoch"`
	// Tiered is set while replicas may lack records that the store has. It follows the topic's settings as soon as the leader commits it.
	Tiered bool `json:"tiered,omitempty"`
	// Bytes is the size of the manifest's chunks.
	Bytes int64 `json:"bytes"`
	// Spanning is the number of transactions that span End (S4).
	Spanning int32 `json:"spanning,omitempty"`
	// Offset is the offset in the metadata log of the event that set Sequence, which the object owner must reach (S7). Moving the log start
	// leaves it.
	Offset int64 `json:"offset"`
	// StartMoved is set if LogStart comes from a change with StartOnly.
	StartMoved bool `json:"startMoved,omitempty"`
}

// IsTiered reports whether the head exists and has the tiered flag.
func (h *Head) IsTiered() bool { return h != nil && h.Tiered }

// NextSequence returns the sequence number of the next head. h may be nil.
func (h *Head) NextSequence() int64 {
	if h == nil {
		return 1
	}
	return h.Sequence + 1
}

// check verifies the invariants of a head.
func (h *Head) check() error {
	m := h.Manifest
	switch {
	case min(h.Sequence, h.LogStart, h.End, h.Bytes, int64(h.Spanning), int64(h.LeaderEpoch), int64(h.EndEpoch)+1) < 0:
		return errors.New("a number is negative")
	case m.IsZero() && (h.LogStart < h.End || h.Bytes != 0):
		return fmt.Errorf("no manifest lists the %d bytes of offsets %d to %d", h.Bytes, h.LogStart, h.End)
	case !m.IsZero() && (m.Sequence < 1 || m.Sequence > h.Sequence || m.Epoch < 0 || m.Size < 0):
		return fmt.Errorf("head %d cannot have a manifest with sequence number %d, epoch %d and size %d", h.Sequence, m.Sequence, m.Epoch, m.Size)
	}
	return nil
}

// PartitionHead is a head with the partition that it belongs to.
type PartitionHead struct {
	TopicID   uuid.UUID `json:"topicId"`
	Partition int32     `json:"partition"`
	Head
}

// headEntity is a head as an image keeps it. The hash is separate so that heads can be compared with ==.
type headEntity struct {
	PartitionHead
	hash Hash
}

// HeadDelta is a head that differs between two images. Old is nil for the first head of a partition, and New if the store was given up.
type HeadDelta struct {
	Topic     *Topic
	Partition int32
	Old, New  *Head
}

// Head returns the head of a partition, or nil if it has none. It does not allocate.
func (im *Image) Head(topic uuid.UUID, partition int32) *Head {
	if im.heads.Len() == 0 {
		return nil
	}
	var scratch [headIndexSize]byte
	if e, ok := im.heads.Get(appendHeadIndex(scratch[:0], topic, partition)); ok {
		return &e.Head
	}
	return nil
}

// Heads returns all heads, including those of topics in the trash, sorted by topic id and partition.
func (im *Image) Heads() iter.Seq[*PartitionHead] {
	return func(yield func(*PartitionHead) bool) {
		for e := range walk(im.heads) {
			if !yield(&e.PartitionHead) {
				return
			}
		}
	}
}

// HeadCount returns the number of partitions with a head.
func (im *Image) HeadCount() int { return im.heads.Len() }

const headIndexSize = 2*len(uuid.UUID{}) + 4

// appendHeadIndex appends the key of a head in the image's tree: the topic as in idIndex, then the partition.
func appendHeadIndex(k []byte, topic uuid.UUID, partition int32) []byte {
	for _, b := range topic {
		k = append(k, b>>4, b&15)
	}
	return binary.BigEndian.AppendUint32(k, uint32(partition))
}

func headIndex(topic uuid.UUID, partition int32) []byte {
	return appendHeadIndex(make([]byte, 0, headIndexSize), topic, partition)
}

const headPrefix = "head/"

// headKey contains the topic's id, so that heads do not change when their topic goes to the trash.
func headKey(topic uuid.UUID, partition int32) string {
	return headPrefix + topic.String() + "/" + strconv.Itoa(int(partition))
}

func (e *headEntity) entity() record {
	return taggedRecord(headKey(e.TopicID, e.Partition), &e.PartitionHead)
}

// head returns the head of a partition, or nil.
func (b *Batch) head(topic uuid.UUID, partition int32) *Head {
	if e, ok := b.heads.get(headIndex(topic, partition)); ok {
		return &e.Head
	}
	return nil
}

// setHead replaces a head, and updates hash and delta. The head must pass check, and its topic must exist. After a claim, the partition
// may be one that is added later.
func (b *Batch) setHead(topic uuid.UUID, partition int32, h Head) {
	key := headIndex(topic, partition)
	var before *Head
	if old, ok := b.heads.get(key); ok {
		before = &old.Head
		b.exchange(old.hash, Hash{})
	}
	e := &headEntity{PartitionHead: PartitionHead{topic, partition, h}}
	e.hash = e.entity().hash()
	b.exchange(Hash{}, e.hash)
	b.heads.put(key, e)
	b.noteOldHead(topic, partition, before)
}

// noteOldHead keeps the head that a partition had before the batch, for the delta.
func (b *Batch) noteOldHead(topic uuid.UUID, partition int32, before *Head) {
	if b.oldHeads == nil {
		b.oldHeads = make(map[partitionID]*Head)
	}
	if _, ok := b.oldHeads[partitionID{topic, partition}]; !ok {
		b.oldHeads[partitionID{topic, partition}] = before
	}
}

// removeHeads removes the heads of a topic that is deleted permanently or loses its store, and returns the sum of their bytes.
func (b *Batch) removeHeads(t *Topic) (bytes int64) {
	var gone []*headEntity
	b.heads.root().WalkPrefix(idIndex(t.ID), func(_ []byte, e any) bool {
		gone = append(gone, e.(*headEntity))
		return false
	})
	for _, e := range gone {
		b.exchange(e.hash, Hash{})
		b.heads.remove(headIndex(e.TopicID, e.Partition))
		bytes += e.Bytes
	}
	return bytes
}
