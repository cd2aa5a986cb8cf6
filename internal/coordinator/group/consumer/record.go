package consumer

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/twmb/franz-go/pkg/kbin"
)

// Kafka's types of keys.
const (
	groupEpochKey      = 3
	obsoleteKey        = 4
	metadataKey        = 5
	assignmentEpochKey = 6
	targetKey          = 7
	currentKey         = 8
	matchesKey         = 16
)

// KeyTypes returns the types of the keys that Replay takes. Each such key begins with its type and the group id.
func KeyTypes() []int16 {
	return []int16{groupEpochKey, obsoleteKey, metadataKey, assignmentEpochKey, targetKey, currentKey, matchesKey}
}

// key names a record of the group.
type key struct {
	kind int16
	name string // a member id or a regular expression
}

func (k key) named() bool {
	return k.kind != groupEpochKey && k.kind != assignmentEpochKey && k.kind != obsoleteKey
}

// value is the value of a record. It is immutable once it is applied.
type value interface {
	appendTo(b []byte) []byte
	size() *int
}

// stored is part of every value.
type stored struct{ bytes int }

// size points to the length of the record's key and value.
func (s *stored) size() *int { return &s.bytes }

func (g *Group) record(k key, v value) (r statelog.Record) {
	if k.named() {
		r.Key = codec.Key(k.kind, g.id, k.name)
	} else {
		r.Key = codec.Key(k.kind, g.id)
	}
	if v != nil {
		r.Value = v.appendTo(codec.NewValue())
	}
	return r
}

func decodeKey(b []byte) (key, error) {
	r := codec.NewReader(b)
	k := key{kind: r.Int16()}
	if _ = r.String(); k.named() {
		k.name = r.String()
	}
	if !slices.Contains(KeyTypes(), k.kind) {
		r.Fail()
	}
	return k, r.Close()
}

func decodeValue(kind int16, b []byte) (v value, err error) {
	r := codec.ReadValue(b)
	switch kind {
	case groupEpochKey:
		v = &groupEpoch{epoch: r.Int32(), topicsHash: r.EndWithInt64()}
	case assignmentEpochKey:
		v = &assignmentEpoch{epoch: r.Int32(), timeMs: r.EndWithInt64()}
	case metadataKey:
		v = readMetadata(r)
	case targetKey:
		v = &target{partitions: r.Assignment()}
		r.EndStruct()
	case currentKey:
		v = readCurrent(r)
	case matchesKey:
		v = &matches{topics: sortedNames(r.Strings()), version: r.Int64(), timeMs: r.Int64()}
		r.EndStruct()
	}
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("value of type %d: %w", kind, err)
	}
	return v, nil
}

// groupEpoch is Kafka's ConsumerGroupMetadataValue.
type groupEpoch struct {
	stored
	epoch      int32
	topicsHash int64
}

func (v *groupEpoch) appendTo(b []byte) []byte {
	return codec.EndWithInt64(kbin.AppendInt32(b, v.epoch), v.topicsHash)
}

// assignmentEpoch is Kafka's ConsumerGroupTargetAssignmentMetadataValue.
type assignmentEpoch struct {
	stored
	epoch  int32
	timeMs int64 // 0: the next assignment need not wait
}

func (v *assignmentEpoch) appendTo(b []byte) []byte {
	return codec.EndWithInt64(kbin.AppendInt32(b, v.epoch), v.timeMs)
}

// target is Kafka's ConsumerGroupTargetAssignmentMemberValue.
type target struct {
	stored
	partitions assign.Assignment
}

func (v *target) appendTo(b []byte) []byte {
	return codec.EndStruct(codec.AppendAssignment(b, v.partitions))
}

// matches is Kafka's ConsumerGroupRegularExpressionValue.
type matches struct {
	stored
	topics  []string // sorted
	version int64    // of the metadata
	timeMs  int64
}

func (v *matches) appendTo(b []byte) []byte {
	return codec.EndStruct(kbin.AppendInt64(kbin.AppendInt64(codec.AppendStrings(b, v.topics), v.version), v.timeMs))
}

// metadata is Kafka's ConsumerGroupMemberMetadataValue.
type metadata struct {
	stored
	instanceID, rack   string
	client             Client
	topics             []string // sorted
	regex              string
	rebalanceTimeoutMs int32
	assignor           string
	classic            *classicMetadata // nil for a member of the consumer protocol
}

type classicMetadata struct {
	sessionTimeoutMs int32
	protocols        []Protocol // at least one
}

func (v *metadata) sameSubscription(o *metadata) bool {
	shared := len(v.topics) > 0 && len(v.topics) == len(o.topics) && &v.topics[0] == &o.topics[0]
	return v.regex == o.regex && (shared || slices.Equal(v.topics, o.topics))
}

func (v *metadata) equal(o *metadata) bool {
	return v.instanceID == o.instanceID && v.rack == o.rack && v.client == o.client && v.sameSubscription(o) &&
		v.rebalanceTimeoutMs == o.rebalanceTimeoutMs && v.assignor == o.assignor && v.classic.equal(o.classic)
}

func (c *classicMetadata) equal(o *classicMetadata) bool {
	if c == nil || o == nil {
		return c == o
	}
	return c.sessionTimeoutMs == o.sessionTimeoutMs &&
		slices.EqualFunc(c.protocols, o.protocols, func(a, b Protocol) bool { return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata) })
}

func (v *metadata) appendTo(b []byte) []byte {
	b = codec.AppendOptional(codec.AppendOptional(b, v.instanceID), v.rack)
	b = kbin.AppendCompactString(kbin.AppendCompactString(b, v.client.ID), v.client.Host)
	b = kbin.AppendCompactString(codec.AppendStrings(b, v.topics), v.regex)
	b = codec.AppendOptional(kbin.AppendInt32(b, v.rebalanceTimeoutMs), v.assignor)
	if v.classic == nil {
		return codec.EndStruct(b)
	}
	field := kbin.AppendInt32([]byte{1}, v.classic.sessionTimeoutMs) // 1: not null
	field = kbin.AppendCompactArrayLen(field, len(v.classic.protocols))
	for _, p := range v.classic.protocols {
		field = codec.EndStruct(kbin.AppendCompactBytes(kbin.AppendCompactString(field, p.Name), p.Metadata))
	}
	return codec.EndWithTag(b, codec.EndStruct(field))
}

func readMetadata(r *codec.Reader) *metadata {
	v := &metadata{instanceID: r.Optional(), rack: r.Optional(), client: Client{r.CompactString(), r.CompactString()},
		topics: sortedNames(r.Strings()), regex: r.Optional(), rebalanceTimeoutMs: r.Int32(), assignor: r.Optional()}
	r.EndWithTag(func(r *codec.Reader) {
		if r.Uvarint() == 0 {
			return
		}
		v.classic = &classicMetadata{sessionTimeoutMs: r.Int32()}
		for range r.Array() {
			v.classic.protocols = append(v.classic.protocols, Protocol{r.CompactString(), bytes.Clone(r.CompactBytes())})
			r.EndStruct()
		}
		if r.EndStruct(); len(v.classic.protocols) == 0 {
			r.Fail()
		}
	})
	return v
}

// memberState is Kafka's MemberState.
type memberState int8

const (
	stable     memberState = iota // the member has its target of its epoch
	unrevoked                     // it must give up partitions
	unreleased                    // it waits for partitions of others
)

// current is Kafka's ConsumerGroupCurrentMemberAssignmentValue.
type current struct {
	stored
	epoch, previous   int32
	state             memberState
	assigned, revoked grants
}

func (v *current) equal(o *current) bool {
	return v.epoch == o.epoch && v.state == o.state && slices.Equal(v.assigned, o.assigned) && slices.Equal(v.revoked, o.revoked)
}

func (v *current) appendTo(b []byte) []byte {
	b = kbin.AppendInt8(kbin.AppendInt32(kbin.AppendInt32(b, v.epoch), v.previous), int8(v.state))
	return codec.EndStruct(appendGrants(appendGrants(b, v.assigned), v.revoked))
}

func appendGrants(b []byte, all grants) []byte {
	topics := all.byTopic()
	b = kbin.AppendCompactArrayLen(b, len(topics))
	for _, topic := range topics {
		b = kbin.AppendCompactArrayLen(kbin.AppendUuid(b, topic[0].topic), len(topic))
		epochs := kbin.AppendCompactArrayLen(make([]byte, 0, 5+4*len(topic)), len(topic))
		for _, p := range topic {
			b, epochs = kbin.AppendInt32(b, p.index), kbin.AppendInt32(epochs, p.epoch)
		}
		b = codec.EndWithTag(b, epochs)
	}
	return b
}

func readCurrent(r *codec.Reader) *current {
	v := &current{epoch: r.Int32(), previous: r.Int32(), state: memberState(r.Int8())}
	v.assigned, v.revoked = readGrants(r, v.epoch), readGrants(r, v.epoch)
	if r.EndStruct(); v.state < stable || v.state > unreleased {
		r.Fail()
	}
	return v
}

// readGrants gives the member's epoch to partitions without one, as Kafka wrote them before 4.3.
func readGrants(r *codec.Reader, memberEpoch int32) (all grants) {
	for range r.Array() {
		topic, indexes := r.Uuid(), r.Int32s()
		var epochs []int32
		r.EndWithTag(func(r *codec.Reader) { epochs = r.Int32s() })
		if epochs == nil {
			epochs = slices.Repeat([]int32{max(memberEpoch, 0)}, len(indexes))
		}
		if len(epochs) != len(indexes) {
			r.Fail()
			return nil
		}
		for i, index := range indexes {
			all = append(all, grant{partition{topic, index}, epochs[i]})
		}
	}
	return all.sort()
}
