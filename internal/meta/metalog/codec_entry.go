package metalog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/chronik-io/chronik/internal/meta/metalog/core"
)

// Limits of a proposal. README.md describes the encoding.
const (
	// MaxEntryBytes bounds the payload of one entry.
	MaxEntryBytes = 2 << 20
	// MaxGroupBytes bounds one proposal including the headers of its entries.
	MaxGroupBytes = 4 << 20
	// MaxLargeGroupBytes replaces it after AllowLarge. Only the leader checks either; any member stores a proposal that fits a slot.
	MaxLargeGroupBytes = defaultSlotBytes - 1<<20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errMalformed is returned for bytes that cannot be decoded. Other packages see it wrapped.
var errMalformed = errors.New("malformed bytes")

// appendEntry appends the encoding of an entry.
func appendEntry(dst []byte, e *Entry) []byte {
	at := len(dst)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(e.Payload)))
	dst = append(dst, byte(e.Type), e.Flags(), 0, 0)
	dst = binary.BigEndian.AppendUint64(dst, e.Epoch)
	dst = binary.BigEndian.AppendUint64(dst, uint64(e.Offset))
	dst = append(dst, e.PrevHash[:]...)
	crc := crc32.Update(crc32.Checksum(dst[at:], castagnoli), castagnoli, e.Payload)
	dst = binary.BigEndian.AppendUint32(dst, crc)
	return append(dst, e.Payload...)
}

// decodeEntry decodes one entry and returns the bytes after it. The payload is a copy.
func decodeEntry(b []byte) (Entry, []byte, error) {
	var e Entry
	if len(b) < core.EntryHeaderSize {
		return e, nil, fmt.Errorf("decode entry: %w: %d bytes", errMalformed, len(b))
	}
	n := int(binary.BigEndian.Uint32(b))
	if n > MaxEntryBytes || len(b) < core.EntryHeaderSize+n {
		return e, nil, fmt.Errorf("decode entry: %w: payload of %d bytes in a buffer of %d", errMalformed, n, len(b))
	}
	e.Type = core.EntryType(b[4])
	if !e.Type.Valid() || b[5] > core.FlagMore || b[6] != 0 || b[7] != 0 {
		return e, nil, fmt.Errorf("decode entry: %w: %s, flags %x", errMalformed, e.Type, b[5:8])
	}
	e.More = b[5] == core.FlagMore
	e.Epoch = binary.BigEndian.Uint64(b[8:])
	e.Offset = int64(binary.BigEndian.Uint64(b[16:]))
	copy(e.PrevHash[:], b[24:])
	const crcAt = core.EntryHeaderSize - 4
	payload := b[core.EntryHeaderSize : core.EntryHeaderSize+n]
	crc := crc32.Update(crc32.Checksum(b[:crcAt], castagnoli), castagnoli, payload)
	if crc != binary.BigEndian.Uint32(b[crcAt:]) || e.Offset < 0 {
		return e, nil, fmt.Errorf("decode entry: %w: wrong checksum at offset %d", errMalformed, e.Offset)
	}
	e.Payload = bytes.Clone(payload)
	e.Hash = core.EntryHash(&e)
	return e, b[core.EntryHeaderSize+n:], nil
}
