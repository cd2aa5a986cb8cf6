package codec

import (
	"fmt"
	"iter"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kbin"
)

// Reader decodes a key or a value. After the first error it returns zero values, and Close reports the error.
type Reader struct{ kbin.Reader }

// NewReader returns a reader of b.
func NewReader(b []byte) *Reader { return &Reader{kbin.Reader{Src: b}} }

// ReadValue returns a reader of the fields of a value, which must have version 0.
func ReadValue(value []byte) *Reader {
	r := NewReader(value)
	if r.Int16() != 0 {
		r.Fail()
	}
	return r
}

// Fail marks the input as invalid.
func (r *Reader) Fail() { r.Span(-1) }

// Close returns statelog.ErrCorruptRecord if the input was invalid, too short or too long.
func (r *Reader) Close() error {
	if !r.Ok() || len(r.Src) > 0 {
		return fmt.Errorf("invalid encoding: %w", statelog.ErrCorruptRecord)
	}
	return nil
}

// Optional reads a string. Null is returned as the empty string.
func (r *Reader) Optional() string {
	if s := r.CompactNullableString(); s != nil {
		return *s
	}
	return ""
}

// Array reads the length of an array and yields once for each element, until an error occurs. Null has no elements.
func (r *Reader) Array() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := range int(r.CompactArrayLen()) {
			if !r.Ok() || !yield(i) {
				return
			}
		}
	}
}

// Strings reads an array of strings.
func (r *Reader) Strings() (all []string) {
	for range r.Array() {
		all = append(all, r.CompactString())
	}
	return all
}

// Int32s reads an array of numbers.
func (r *Reader) Int32s() (all []int32) {
	for range r.Array() {
		all = append(all, r.Int32())
	}
	return all
}

// Assignment reads what AppendAssignment writes. Partitions are sorted and distinct, and topics without partitions are left out.
func (r *Reader) Assignment() map[uuid.UUID][]int32 {
	a := map[uuid.UUID][]int32{}
	for range r.Array() {
		topic, partitions := r.Uuid(), r.Int32s()
		r.EndStruct()
		if slices.Sort(partitions); len(partitions) > 0 {
			a[topic] = slices.Compact(partitions)
		}
	}
	return a
}

// EndStruct skips the tagged fields at the end of a struct.
func (r *Reader) EndStruct() { r.EndWithTag(nil) }

// EndWithTag reads the tagged fields at the end of a struct. It calls read for the field with tag 0, and skips the others.
func (r *Reader) EndWithTag(read func(field *Reader)) {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		tag, data := r.Uvarint(), r.Span(int(r.Uvarint()))
		if tag != 0 || read == nil {
			continue
		}
		field := NewReader(data)
		if read(field); field.Close() != nil {
			r.Fail()
		}
	}
}

// EndWithInt64 reads what the function EndWithInt64 writes.
func (r *Reader) EndWithInt64() (n int64) {
	r.EndWithTag(func(field *Reader) { n = field.Int64() })
	return n
}
