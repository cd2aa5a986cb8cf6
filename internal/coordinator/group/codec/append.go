package codec

import (
	"bytes"
	"maps"
	"math"
	"slices"

	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kbin"
)

// MaxKeyString is the length of the longest string that a key can contain.
const MaxKeyString = math.MaxInt16

// Key returns a key of the given type. No field may be longer than MaxKeyString.
func Key(keyType int16, fields ...string) []byte {
	size := 2
	for _, f := range fields {
		size += 2 + len(f)
	}
	b := kbin.AppendInt16(make([]byte, 0, size), keyType)
	for _, f := range fields {
		b = kbin.AppendString(b, f)
	}
	return b
}

// NewValue returns the start of a value: version 0.
func NewValue() []byte { return make([]byte, 2, 64) }

// AppendOptional appends a string, or null if it is empty.
func AppendOptional(b []byte, s string) []byte {
	if s == "" {
		return append(b, 0)
	}
	return kbin.AppendCompactString(b, s)
}

// AppendStrings appends an array of strings.
func AppendStrings(b []byte, all []string) []byte {
	b = kbin.AppendCompactArrayLen(b, len(all))
	for _, s := range all {
		b = kbin.AppendCompactString(b, s)
	}
	return b
}

// AppendInt32s appends an array of numbers.
func AppendInt32s(b []byte, all []int32) []byte {
	b = kbin.AppendCompactArrayLen(b, len(all))
	for _, n := range all {
		b = kbin.AppendInt32(b, n)
	}
	return b
}

// AppendAssignment appends an array of topic ids with their partitions, in the order of SortedTopics.
func AppendAssignment(b []byte, a map[uuid.UUID][]int32) []byte {
	b = kbin.AppendCompactArrayLen(b, len(a))
	for _, topic := range SortedTopics(a) {
		b = EndStruct(AppendInt32s(kbin.AppendUuid(b, topic), a[topic]))
	}
	return b
}

// SortedTopics returns the keys of a map in the order of CompareTopics.
func SortedTopics[V any](m map[uuid.UUID]V) []uuid.UUID {
	return slices.SortedFunc(maps.Keys(m), CompareTopics)
}

// CompareTopics orders topic ids by their bytes.
func CompareTopics(a, b uuid.UUID) int { return bytes.Compare(a[:], b[:]) }

// EndStruct ends a struct that has no tagged fields.
func EndStruct(b []byte) []byte { return append(b, 0) }

// EndWithTag ends a struct whose only tagged field has tag 0.
func EndWithTag(b, field []byte) []byte {
	return append(kbin.AppendUvarint(append(b, 1, 0), uint32(len(field))), field...)
}

// EndWithInt64 ends a struct whose only tagged field is a number with tag 0, which is left out if it is zero.
func EndWithInt64(b []byte, n int64) []byte {
	if n == 0 {
		return EndStruct(b)
	}
	return EndWithTag(b, kbin.AppendInt64(nil, n))
}
