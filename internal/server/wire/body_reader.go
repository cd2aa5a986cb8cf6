package wire

import "encoding/binary"

// BodyReader reads the fields of a request body in place. It is used for the APIs for which decoding with kmsg would be too slow. Slices
// alias the body. Reads past the end return zero values and set bad, which callers check at the end. With kbin.Reader, parsing a produce
// request takes a fifth longer.
type BodyReader struct {
	b    []byte
	flex bool
	bad  bool
}

// NewBodyReader returns a reader for a body. flex says whether its version is flexible.
func NewBodyReader(body []byte, flex bool) BodyReader { return BodyReader{b: body, flex: flex} }

// Bad reports whether a read has failed.
func (r *BodyReader) Bad() bool { return r.bad }

// Take reads n bytes.
func (r *BodyReader) Take(n int) []byte {
	if n < 0 || n > len(r.b) {
		r.bad, r.b = true, nil
		return nil
	}
	v := r.b[:n:n]
	r.b = r.b[n:]
	return v
}

// Int16 reads an integer of 16 bits.
func (r *BodyReader) Int16() int16 {
	if v := r.Take(2); v != nil {
		return int16(binary.BigEndian.Uint16(v))
	}
	return 0
}

// Int32 reads an integer of 32 bits.
func (r *BodyReader) Int32() int32 {
	if v := r.Take(4); v != nil {
		return int32(binary.BigEndian.Uint32(v))
	}
	return 0
}

// Int64 reads an integer of 64 bits.
func (r *BodyReader) Int64() int64 {
	if v := r.Take(8); v != nil {
		return int64(binary.BigEndian.Uint64(v))
	}
	return 0
}

// Uvarint reads an unsigned varint.
func (r *BodyReader) Uvarint() uint32 {
	v, rest, ok := readUvarint(r.b)
	if !ok {
		r.bad, r.b = true, nil
		return 0
	}
	r.b = rest
	return v
}

// length reads a compact length or one of width bytes; -1 means null.
func (r *BodyReader) length(width int) int {
	if r.flex {
		v, rest, ok := readUvarint(r.b)
		if !ok || v > 1<<31-1 {
			r.bad, r.b = true, nil
			return 0
		}
		r.b = rest
		return int(v) - 1
	}
	if width == 2 {
		return int(r.Int16())
	}
	return int(r.Int32())
}

// String reads a string; it returns nil for null.
func (r *BodyReader) String() []byte { return r.sized(r.length(2)) }

// Bytes reads a byte array; it returns nil for null.
func (r *BodyReader) Bytes() []byte { return r.sized(r.length(4)) }

func (r *BodyReader) sized(n int) []byte {
	if n < 0 {
		return nil
	}
	return r.Take(n)
}

// Count reads an array length; it returns 0 for null.
func (r *BodyReader) Count() int {
	n := r.length(4)
	if n > len(r.b) {
		r.bad, r.b = true, nil
		return 0
	}
	return max(n, 0)
}

// Tags skips a section of tagged fields.
func (r *BodyReader) Tags() {
	if !r.flex {
		return
	}
	rest, ok := SkipTags(r.b)
	if !ok {
		r.bad, r.b = true, nil
		return
	}
	r.b = rest
}
