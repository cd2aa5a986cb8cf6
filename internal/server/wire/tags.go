package wire

// SkipTags skips a section of tagged fields, all of which are unknown.
func SkipTags(b []byte) ([]byte, bool) {
	count, b, ok := readUvarint(b)
	if !ok || count > maxTagsPerStruct {
		return nil, false
	}
	for range count {
		if _, b, ok = readUvarint(b); !ok { // the tag
			return nil, false
		}
		var size uint32
		if size, b, ok = readUvarint(b); !ok || uint64(size) > uint64(len(b)) {
			return nil, false
		}
		b = b[size:]
	}
	return b, true
}

// readUvarint reads an unsigned varint of at most 32 bits.
func readUvarint(b []byte) (uint32, []byte, bool) {
	if len(b) > 0 && b[0] < 0x80 {
		return uint32(b[0]), b[1:], true
	}
	var v uint64
	for i := 0; i < len(b) && i < 5; i++ {
		v |= uint64(b[i]&0x7f) << (7 * i)
		if b[i] < 0x80 {
			return uint32(v), b[i+1:], v <= 0xffffffff
		}
	}
	return 0, nil, false
}
