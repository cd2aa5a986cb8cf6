package offsets

import (
	"encoding/binary"
	"fmt"

	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Versions of the stored formats: those that Kafka 4.3 writes and its tools print. An offset with its own expiry time uses version 1, and one
// without a topic id, as in clusters of an earlier metadata.version, version 3.
const (
	keyVersion      = 1
	valueVersion    = 4
	valueWithoutID  = 3
	valueWithExpiry = 1

	tagTopicID     = 0         // the tagged field that contains the topic id
	maxStringBytes = 1<<15 - 1 // strings have a length of 16 bits

	// tagCopy is the tagged field of a copied offset: the mirror's id, and the round's term and sequence. Kafka skips it.
	tagCopy   = 10_000
	copyBytes = 16 + 8 + 8
)

// IsKeyType reports whether keys that begin with this number are those of offsets.
func IsKeyType(t int16) bool { return t == 0 || t == keyVersion }

// Key returns the key of an offset's record.
func Key(group, topic string, partition int32) []byte {
	k := kmsg.OffsetCommitKey{Version: keyVersion, Group: group, Topic: topic, Partition: partition}
	return k.AppendTo(make([]byte, 0, 10+len(group)+len(topic)))
}

// Encode returns the value of an offset's record.
func (o *Offset) Encode() []byte {
	v := kmsg.OffsetCommitValue{Version: valueVersion, Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata,
		CommitTimestamp: o.CommitMs, ExpireTimestamp: o.ExpireMs, TopicID: o.Topic}
	switch {
	case o.ExpireMs >= 0:
		v.Version = valueWithExpiry
	case o.Topic.IsZero():
		v.Version = valueWithoutID
	case o.Copy != nil:
		field := kbin.AppendUuid(make([]byte, 0, copyBytes), o.Copy.Mirror)
		v.UnknownTags.Set(tagCopy, kbin.AppendInt64(kbin.AppendInt64(field, o.Copy.Round.Term), o.Copy.Round.Sequence))
	}
	return v.AppendTo(make([]byte, 0, 52+len(o.Metadata)))
}

// storedBytes estimates the size of an offset's record.
func storedBytes(group, topic string, o *Offset) int64 {
	const fixed = 2 + 2 + 2 + 4 + 2 + 8 + 4 + 2 + 8
	bytes := int64(fixed + len(group) + len(topic) + len(o.Metadata) + statelog.RecordOverhead)
	if o.Copy != nil {
		bytes += copyBytes
	}
	return bytes
}

// Stored is a decoded record.
type Stored struct {
	Ref
	Offset *Offset // nil for a tombstone
}

// Decode decodes the record of an offset, or returns statelog.ErrCorruptRecord. It copies what it keeps.
func Decode(key, value []byte) (Stored, error) {
	var k kmsg.OffsetCommitKey
	if err := k.ReadFrom(key); err != nil {
		return Stored{}, fmt.Errorf("decode offset key: %w (%w)", statelog.ErrCorruptRecord, err)
	}
	s := Stored{Ref: Ref{k.Group, k.Topic, k.Partition}}
	if value == nil {
		return s, nil
	}
	if s.Offset = decodeValue(value); s.Offset == nil {
		return Stored{}, fmt.Errorf("decode offset of group %q from %d bytes: %w", k.Group, len(value), statelog.ErrCorruptRecord)
	}
	return s, nil
}

// decodeValue returns nil if the value is damaged, or newer than those written here.
func decodeValue(value []byte) *Offset {
	if len(value) < 2 {
		return nil
	}
	var v kmsg.OffsetCommitValue
	switch version := binary.BigEndian.Uint16(value); {
	case version == valueVersion:
		return decodeTagged(value)
	case version > valueVersion || v.ReadFrom(value) != nil:
		return nil
	}
	o := &Offset{Offset: v.Offset, LeaderEpoch: -1, Metadata: v.Metadata, CommitMs: v.CommitTimestamp, ExpireMs: -1}
	if v.Version >= 3 {
		o.LeaderEpoch = v.LeaderEpoch
	}
	if v.Version == valueWithExpiry {
		o.ExpireMs = max(v.ExpireTimestamp, -1)
	}
	return o
}

// decodeTagged decodes a value of version 4, or returns nil. kmsg's decoder does not bound the tagged fields.
func decodeTagged(value []byte) *Offset {
	r := kbin.Reader{Src: value}
	_ = r.Int16() // version
	o := &Offset{Offset: r.Int64(), LeaderEpoch: r.Int32(), Metadata: r.CompactString(), CommitMs: r.Int64(), ExpireMs: -1}
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		tag, field := r.Uvarint(), r.Span(int(r.Uvarint()))
		if tag == tagTopicID && copy(o.Topic[:], field) != len(o.Topic) {
			return nil
		}
		if tag == tagCopy {
			f := kbin.Reader{Src: field}
			if o.Copy = (&copied.Tag{Mirror: f.Uuid(), Round: copied.Round{Term: f.Int64(), Sequence: f.Int64()}}); !f.Ok() {
				return nil
			}
		}
	}
	if r.Complete() != nil {
		return nil
	}
	return o
}
