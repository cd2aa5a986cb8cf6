package recordbatch

import (
	"encoding/binary"
	"math"
)

// A placeholder stands for a batch whose records are damaged. Its header has the offsets, so it can be
// stored and moved like the batch. Its checksum is wrong, so every reader of segments reports it as
// damage. An attribute lets other readers recognize it without computing checksums of intact batches.

// Kafka does not use the two highest attribute bits. A client may set them, so they count only together
// with a wrong checksum.
const (
	attrPlaceholder = -1 << 15
	attrUnverified  = 1 << 14
)

// Placeholder reports whether a batch is a placeholder.
func (b *Batch) Placeholder() bool {
	return b.Attributes&attrPlaceholder != 0 && Checksum(b.Bytes) != b.CRC
}

// Unverified reports whether the damage of a placeholder may include its header, from the attributes on.
func (h *Header) Unverified() bool { return h.Attributes&attrUnverified != 0 }

// MakePlaceholder turns the batch b, whose header is intact, into a placeholder. It keeps the damaged
// records, which an operator may want to examine.
func MakePlaceholder(b []byte) { markPlaceholder(b, attrPlaceholder) }

// MakeUnverifiedPlaceholder is MakePlaceholder for a batch that is damaged anywhere after its checksum.
func MakeUnverifiedPlaceholder(b []byte) {
	if binary.BigEndian.Uint32(b[positionCount:]) == 0 { // it must not pass for a gap
		binary.BigEndian.PutUint32(b[positionCount:], math.MaxUint32)
	}
	markPlaceholder(b, attrPlaceholder|attrUnverified)
}

func markPlaceholder(b []byte, bits int16) {
	be := binary.BigEndian
	attributes := int16(be.Uint16(b[positionAttributes:])) | bits
	be.PutUint16(b[positionAttributes:], uint16(attributes))
	if sum := Checksum(b); sum == be.Uint32(b[positionCRC:]) {
		be.PutUint32(b[positionCRC:], ^sum)
	}
}

// AppendPlaceholder appends a placeholder for a batch of which no byte is left. It takes size bytes, or
// HeaderSize if that is more.
func AppendPlaceholder(dst []byte, base, last int64, leaderEpoch int32, maxTimestampMs int64, size int) []byte {
	at := len(dst)
	dst = AppendGap(dst, base, last, leaderEpoch)
	dst = append(dst, make([]byte, max(size-HeaderSize, 0))...)
	b := dst[at:]
	be := binary.BigEndian
	be.PutUint32(b[positionLength:], uint32(len(b)-lengthEnd))
	be.PutUint64(b[positionBaseTime:], uint64(maxTimestampMs))
	be.PutUint64(b[positionMaxTime:], uint64(maxTimestampMs))
	be.PutUint32(b[positionCount:], 1) // a batch without records would be a gap
	MakePlaceholder(b)
	return dst
}
