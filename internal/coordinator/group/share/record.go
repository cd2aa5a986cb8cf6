package share

import (
	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
	"github.com/chronik-io/chronik/internal/uuid"
)

// The types of keys, with Kafka's names. A nil value decodes to the zero state.
const (
	keyMember      = 10 // ShareGroupMemberMetadata
	keyEpoch       = 11 // ShareGroupMetadata
	keyTargetEpoch = 12 // ShareGroupTargetAssignmentMetadata
	keyTarget      = 13 // ShareGroupTargetAssignmentMember
	keyCurrent     = 14 // ShareGroupCurrentMemberAssignment
	keyTopics      = 15 // ShareGroupStatePartitionMetadata
)

func ofMember(kind int16) bool { return kind == keyMember || kind == keyTarget || kind == keyCurrent }

func encodeKey(kind int16, group, memberID string) []byte {
	if ofMember(kind) {
		return codec.Key(kind, group, memberID)
	}
	return codec.Key(kind, group)
}

func decodeKey(key []byte) (kind int16, memberID string, err error) {
	r := codec.NewReader(key)
	if kind = r.Int16(); kind < keyMember || kind > keyTopics {
		r.Fail()
	}
	if r.UnsafeString(); ofMember(kind) {
		memberID = r.String()
	}
	return kind, memberID, r.Close()
}

// decode calls fields to read a value, unless it is a tombstone.
func decode(value []byte, fields func(r *codec.Reader)) error {
	if value == nil {
		return nil
	}
	r := codec.ReadValue(value)
	fields(r)
	return r.Close()
}

func encodeEpoch(epoch int32, hash int64) []byte {
	return codec.EndStruct(kbin.AppendInt64(kbin.AppendInt32(codec.NewValue(), epoch), hash))
}

func decodeEpoch(value []byte) (epoch int32, hash int64, err error) {
	err = decode(value, func(r *codec.Reader) {
		epoch, hash = r.Int32(), r.Int64()
		r.EndStruct()
	})
	return epoch, hash, err
}

func encodeTargetEpoch(epoch int32, timeMs int64) []byte {
	return codec.EndWithInt64(kbin.AppendInt32(codec.NewValue(), epoch), timeMs)
}

func decodeTargetEpoch(value []byte) (epoch int32, timeMs int64, err error) {
	err = decode(value, func(r *codec.Reader) { epoch, timeMs = r.Int32(), r.EndWithInt64() })
	return epoch, timeMs, err
}

// memberValue is what a member has said about itself.
type memberValue struct {
	rack, clientID, clientHost string
	topics                     []string // sorted
}

func (v *memberValue) encode() []byte {
	b := codec.AppendOptional(codec.NewValue(), v.rack)
	b = kbin.AppendCompactString(kbin.AppendCompactString(b, v.clientID), v.clientHost)
	return codec.EndStruct(codec.AppendStrings(b, v.topics))
}

func decodeMember(value []byte) (v memberValue, err error) {
	err = decode(value, func(r *codec.Reader) {
		v.rack, v.clientID, v.clientHost, v.topics = r.Optional(), r.CompactString(), r.CompactString(), r.Strings()
		r.EndStruct()
	})
	return v, err
}

func encodeTarget(a assign.Assignment) []byte {
	return codec.EndStruct(codec.AppendAssignment(codec.NewValue(), a))
}

func decodeTarget(value []byte) (a assign.Assignment, err error) {
	err = decode(value, func(r *codec.Reader) {
		a = r.Assignment()
		r.EndStruct()
	})
	return a, err
}

// currentValue is what a member was last sent.
type currentValue struct {
	epoch, previous int32
	assignment      assign.Assignment
}

func (v *currentValue) encode() []byte {
	const stable = 0 // the only state of a member of a share group
	b := kbin.AppendInt8(kbin.AppendInt32(kbin.AppendInt32(codec.NewValue(), v.epoch), v.previous), stable)
	return codec.EndStruct(codec.AppendAssignment(b, v.assignment))
}

func decodeCurrent(value []byte) (v currentValue, err error) {
	err = decode(value, func(r *codec.Reader) {
		v.epoch, v.previous, _, v.assignment = r.Int32(), r.Int32(), r.Int8(), r.Assignment()
		r.EndStruct()
	})
	if len(v.assignment) == 0 {
		v.assignment = nil
	}
	return v, err
}

func encodeTopics(topics map[uuid.UUID]topicState) []byte {
	var initializing, initialized, deleting topicList
	for _, id := range codec.SortedTopics(topics) {
		t := topics[id]
		if t.from < t.to {
			initializing.add(id, t.name, t.from, t.to)
		}
		if t.initialized > 0 {
			initialized.add(id, t.name, 0, t.initialized)
		}
		if t.deleting {
			deleting.add(id, t.name, 0, 0)
		}
	}
	b := codec.NewValue()
	for _, l := range []topicList{initializing, initialized, deleting} {
		b = append(kbin.AppendCompactArrayLen(b, l.count), l.items...)
	}
	return codec.EndStruct(b)
}

// topicList is an encoded array of topics.
type topicList struct {
	count int
	items []byte
}

// add adds a topic, with the partitions from to to-1 if there are any.
func (l *topicList) add(id uuid.UUID, name string, from, to int32) {
	b := kbin.AppendCompactString(kbin.AppendUuid(l.items, id), name)
	if from < to {
		b = kbin.AppendCompactArrayLen(b, int(to-from))
	}
	for p := from; p < to; p++ {
		b = kbin.AppendInt32(b, p)
	}
	l.count, l.items = l.count+1, codec.EndStruct(b)
}

func decodeTopics(value []byte) (map[uuid.UUID]topicState, error) {
	topics := map[uuid.UUID]topicState{}
	return topics, decode(value, func(r *codec.Reader) {
		list := func(rest func(t *topicState)) {
			for range r.Array() {
				id := uuid.UUID(r.Uuid())
				t := topics[id]
				t.name = r.CompactString()
				rest(&t)
				topics[id] = t
				r.EndStruct()
			}
		}
		list(func(t *topicState) { t.from, t.to = readSpan(r) })
		list(func(t *topicState) {
			var from int32
			if from, t.initialized = readSpan(r); from != 0 {
				r.Fail()
			}
		})
		list(func(t *topicState) { t.deleting = true })
		r.EndStruct()
	})
}

// readSpan reads partitions, which must be consecutive as topicList writes them.
func readSpan(r *codec.Reader) (from, to int32) {
	for i := range r.Array() {
		p := r.Int32()
		if i == 0 {
			from, to = p, p
		}
		if p != to || p < 0 || p >= MaxPartitions {
			r.Fail()
		}
		to++
	}
	if from == to {
		r.Fail()
	}
	return from, to
}
