package wire

import "encoding/binary"

// Bounds that are not configurable.
const (
	maxStringBytes   = 32767     // Kafka's maximum string length
	maxTagsPerStruct = 64        // tagged fields of one struct; Kafka 4.3 uses at most 3
	maxDecodeBytes   = 128 << 20 // memory that one decoded request may take
)

// walker validates a request body against its schema without allocating. Every length and count must fit into the remaining bytes, and the
// memory needed to decode the body must be within a budget. Only then is it safe to decode the body with kmsg, which would otherwise read
// up to 2^32 missing tagged fields, and allocates arrays before it reads their elements: up to 80 times the frame's size. With kbin.Reader, the check takes a fifth longer.
type walker struct {
	b    []byte
	cost int // decode budget left
	bad  bool
}

// WalkRequest returns the bytes after the body, which Kafka ignores, and the memory in bytes needed to decode it, or an error.
func WalkRequest(f *WalkFields, body []byte) (rest []byte, cost int, err error) {
	w := walker{b: body, cost: maxDecodeBytes}
	w.fields(f)
	switch {
	case w.cost < 0:
		return nil, 0, ErrBodyTooBig
	case w.bad:
		return nil, 0, ErrBody
	}
	return w.b, maxDecodeBytes - w.cost, nil
}

// fields walks one struct. The recursion depth is bounded by the schema, whatever the input.
func (w *walker) fields(f *WalkFields) {
	for i := range f.ops {
		w.op(&f.ops[i], f.flex)
		if w.bad {
			return
		}
	}
	if f.flex && !f.bare {
		w.tagged(f)
	}
}

// op walks one field.
func (w *walker) op(op *walkOp, flex bool) {
	switch op.kind {
	case walkSkip:
		w.skip(op.n)
	case walkString:
		n, ok := w.length(flex, 2)
		if !ok && !op.nullable || n > maxStringBytes {
			w.bad = true
			return
		}
		w.skip(n)
	case walkBytes:
		n, ok := w.length(flex, 4)
		if !ok && !op.nullable {
			w.bad = true
			return
		}
		w.skip(n)
	case walkArray:
		n, ok := w.length(flex, 4)
		if !ok && !op.nullable {
			w.bad = true
			return
		}
		w.elements(op.elem, n)
	case walkStruct:
		if op.nullable {
			if len(w.b) == 0 {
				w.bad = true
				return
			}
			present := w.b[0] != 0xff // as kmsg does
			w.b = w.b[1:]
			if !present {
				return
			}
		}
		w.fields(op.elem)
	}
}

// elements walks n elements of an array.
func (w *walker) elements(f *WalkFields, n int) {
	if n > len(w.b) { // an element takes at least one byte
		w.bad = true
		return
	}
	if w.cost -= n * f.cost; w.cost < 0 {
		w.bad = true
		return
	}
	if f.bare && f.ops[0].kind == walkSkip {
		w.skip(n * f.ops[0].n)
		return
	}
	for range n {
		w.fields(f)
		if w.bad {
			return
		}
	}
}

// length reads the length of a string, byte array or array: compact, or of width bytes. It returns false for null.
func (w *walker) length(flex bool, width int) (int, bool) {
	if flex {
		n, rest, ok := readUvarint(w.b)
		if !ok || n > 1<<31 {
			w.bad = true
			return 0, true
		}
		w.b = rest
		return max(int(n)-1, 0), n > 0
	}
	if len(w.b) < width {
		w.bad = true
		return 0, true
	}
	var n int
	if width == 2 {
		n = int(int16(binary.BigEndian.Uint16(w.b)))
	} else {
		n = int(int32(binary.BigEndian.Uint32(w.b)))
	}
	w.b = w.b[width:]
	return max(n, 0), n >= 0
}

// tagged walks the tagged fields at the end of a struct. The value of a known field must be valid and within its size.
func (w *walker) tagged(f *WalkFields) {
	count, rest, ok := readUvarint(w.b)
	if !ok || count > maxTagsPerStruct {
		w.bad = true
		return
	}
	w.b = rest
	for range count {
		tag, rest, ok := readUvarint(w.b)
		if !ok {
			w.bad = true
			return
		}
		size, rest, ok := readUvarint(rest)
		if !ok || uint64(size) > uint64(len(rest)) {
			w.bad = true
			return
		}
		if op, known := f.tags[tag]; known {
			inner := walker{b: rest[:size], cost: w.cost}
			inner.op(&op, true)
			if w.cost, w.bad = inner.cost, inner.bad; w.bad {
				return
			}
		} else if w.cost -= 128 + int(size); w.cost < 0 { // kmsg keeps unknown tags in a map
			w.bad = true
			return
		}
		w.b = rest[size:]
	}
}

// skip skips n bytes.
func (w *walker) skip(n int) {
	if n < 0 || n > len(w.b) {
		w.bad = true
		return
	}
	w.b = w.b[n:]
}
