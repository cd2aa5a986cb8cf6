package group

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Versions of the stored formats: those that Kafka 4.3 writes and its tools print. An offset with its own expiry time uses version 1, and one
// without a topic id, as in clusters of an earlier metadata.version, version 3.
const (
	offsetKeyVersion       = 1
	groupKeyVersion        = 2
	offsetValueVersion     = 4
	offsetValueWithoutID   = 3
	offsetValueWithExpiry  = 1
	groupValueVersion      = 3
	recordOverheadEstimate = 12 // lengths, deltas and attributes of a record in its batch
)

// record is one key and value of __consumer_offsets; a nil value is a tombstone.
type record struct{ key, value []byte }

func (r record) size() int { return len(r.key) + len(r.value) + recordOverheadEstimate }

// offset is a committed offset, in memory and in the log.
type offset struct {
	offset      int64
	leaderEpoch int32
	metadata    string
	commitMs    int64 // wall clock time
	expireMs    int64 // -1: offsets.retention.minutes applies
	// topic is the topic that the offset belongs to; zero if it is unknown, because the stored format does not contain it.
	topic uuid.UUID
}

func offsetKey(group, topic string, partition int32) []byte {
	k := kmsg.OffsetCommitKey{Version: offsetKeyVersion, Group: group, Topic: topic, Partition: partition}
	return k.AppendTo(make([]byte, 0, 10+len(group)+len(topic)))
}

func (o *offset) encode() []byte {
	v := kmsg.OffsetCommitValue{Version: offsetValueVersion, Offset: o.offset, LeaderEpoch: o.leaderEpoch, Metadata: o.metadata,
		CommitTimestamp: o.commitMs, ExpireTimestamp: o.expireMs, TopicID: o.topic}
	switch {
	case o.expireMs >= 0:
		v.Version = offsetValueWithExpiry
	case o.topic.IsZero():
		v.Version = offsetValueWithoutID
	}
	return v.AppendTo(make([]byte, 0, 52+len(o.metadata)))
}

func groupKey(group string) []byte {
	k := kmsg.GroupMetadataKey{Version: groupKeyVersion, Group: group}
	return k.AppendTo(make([]byte, 0, 4+len(group)))
}

// encodeGroup encodes a group with the given assignments. Members without an assignment are allowed.
func encodeGroup(g *group, assignments map[string][]byte) []byte {
	v := kmsg.GroupMetadataValue{Version: groupValueVersion, ProtocolType: g.protocolType, Generation: g.generation,
		CurrentStateTimestamp: g.sinceMs}
	if len(g.members) > 0 {
		v.Protocol, v.Leader = &g.protocol, &g.leader
	}
	for _, m := range g.ordered() {
		member := kmsg.GroupMetadataValueMember{MemberID: m.id, ClientID: m.client.ID, ClientHost: m.client.Host,
			RebalanceTimeoutMillis: millis(m.rebalanceTimeout), SessionTimeoutMillis: millis(m.sessionTimeout),
			Subscription: m.metadata(g.protocol), Assignment: assignments[m.id]}
		if m.instanceID != "" {
			member.InstanceID = &m.instanceID
		}
		v.Members = append(v.Members, member)
	}
	return v.AppendTo(nil)
}

func millis(d time.Duration) int32 { return int32(min(d.Milliseconds(), 1<<31-1)) }

// stored is a decoded record. One of offset and group is set; both are nil for a tombstone.
type stored struct {
	kind      storedKind
	groupID   string
	topic     string
	partition int32
	offset    *offset
	group     *kmsg.GroupMetadataValue
}

type storedKind int8

const (
	storedOther  storedKind = iota // unknown kind of record: skipped, as in Kafka
	storedOffset                   // key versions 0 and 1
	storedGroup                    // key version 2
)

// decodeRecord decodes a record of __consumer_offsets. It copies what it keeps. Unknown kinds are not an error. A record of a known kind
// that cannot be decoded gives statelog.ErrCorruptRecord.
func decodeRecord(key, value []byte) (stored, error) {
	if len(key) < 2 {
		return stored{}, fmt.Errorf("decode group record key of %d bytes: %w", len(key), statelog.ErrCorruptRecord)
	}
	switch version := int16(binary.BigEndian.Uint16(key)); version {
	case 0, offsetKeyVersion:
		return decodeOffset(key, value)
	case groupKeyVersion:
		return decodeGroup(key, value)
	default:
		return stored{}, nil
	}
}

func decodeOffset(key, value []byte) (stored, error) {
	var k kmsg.OffsetCommitKey
	if err := k.ReadFrom(key); err != nil {
		return stored{}, fmt.Errorf("decode offset key: %w (%w)", statelog.ErrCorruptRecord, err)
	}
	s := stored{kind: storedOffset, groupID: k.Group, topic: k.Topic, partition: k.Partition}
	if value == nil {
		return s, nil
	}
	var v kmsg.OffsetCommitValue
	if err := checkVersion(value, offsetValueVersion); err != nil {
		return stored{}, fmt.Errorf("decode offset of group %q: %w", k.Group, err)
	}
	if int16(binary.BigEndian.Uint16(value)) == offsetValueVersion {
		if s.offset = readOffset(value); s.offset == nil {
			return stored{}, fmt.Errorf("decode offset of group %q: %w", k.Group, statelog.ErrCorruptRecord)
		}
		return s, nil
	}
	if err := v.ReadFrom(value); err != nil {
		return stored{}, fmt.Errorf("decode offset of group %q: %w (%w)", k.Group, statelog.ErrCorruptRecord, err)
	}
	s.offset = &offset{offset: v.Offset, leaderEpoch: -1, metadata: v.Metadata, commitMs: v.CommitTimestamp, expireMs: -1}
	if v.Version >= 3 {
		s.offset.leaderEpoch = v.LeaderEpoch
	}
	if v.Version == offsetValueWithExpiry {
		s.offset.expireMs = max(v.ExpireTimestamp, -1)
	}
	return s, nil
}

// readOffset decodes a value of version 4, or returns nil. kmsg's decoder does not bound the tagged fields.
func readOffset(value []byte) *offset {
	r := kbin.Reader{Src: value}
	_ = r.Int16() // version
	o := &offset{offset: r.Int64(), leaderEpoch: r.Int32(), metadata: r.CompactString(), commitMs: r.Int64(), expireMs: -1}
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		tag, field := r.Uvarint(), r.Span(int(r.Uvarint()))
		if tag == tagTopicID && copy(o.topic[:], field) != len(o.topic) {
			return nil
		}
	}
	if r.Complete() != nil {
		return nil
	}
	return o
}

// tagTopicID is the tagged field of an offset that contains the topic id.
const tagTopicID = 0

func decodeGroup(key, value []byte) (stored, error) {
	var k kmsg.GroupMetadataKey
	if err := k.ReadFrom(key); err != nil {
		return stored{}, fmt.Errorf("decode group key: %w (%w)", statelog.ErrCorruptRecord, err)
	}
	s := stored{kind: storedGroup, groupID: k.Group}
	if value == nil {
		return s, nil
	}
	if err := checkVersion(value, groupValueVersion); err != nil {
		return stored{}, fmt.Errorf("decode metadata of group %q: %w", k.Group, err)
	}
	var v kmsg.GroupMetadataValue
	if err := v.ReadFrom(value); err != nil {
		return stored{}, fmt.Errorf("decode metadata of group %q: %w (%w)", k.Group, statelog.ErrCorruptRecord, err)
	}
	for i := range v.Members { // copied: they would keep the whole batch in memory
		m := &v.Members[i]
		m.Subscription, m.Assignment = append([]byte{}, m.Subscription...), append([]byte{}, m.Assignment...)
	}
	s.group = &v
	return s, nil
}

// checkVersion rejects versions newer than those written here: kmsg's decoder does not bound their tagged fields.
func checkVersion(value []byte, latest int16) error {
	if len(value) < 2 {
		return fmt.Errorf("value of %d bytes: %w", len(value), statelog.ErrCorruptRecord)
	}
	if v := int16(binary.BigEndian.Uint16(value)); v < 0 || v > latest {
		return fmt.Errorf("value version %d: %w", v, statelog.ErrCorruptRecord)
	}
	return nil
}

// subscribedTopics adds the topics of a consumer's protocol metadata to into. All versions start with the fields of version 0.
func subscribedTopics(metadata []byte, into map[string]struct{}) bool {
	r := kbin.Reader{Src: metadata}
	_ = r.Int16() // version
	n := r.Int32()
	for ; n > 0 && r.Ok(); n-- {
		if name := r.String(); r.Ok() {
			into[name] = struct{}{}
		}
	}
	return n == 0 && r.Ok()
}
