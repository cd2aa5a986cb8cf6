package wal

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"
)

// This file locates a single flipped bit. In up to 256 MiB, each bit changes the CRC-32C in another
// way, so the difference between the stored and the computed checksum identifies the bit.
//
// Other damage can look like one flipped bit. For n bytes that happens once in 2^29/n cases. That is
// rare enough for headers, but not for a megabyte of a user's records.

// NoBit is the position of a flipped bit if no single bit explains the damage.
const NoBit = -1

// flippedBit returns the position of the one bit of b that explains why its checksum is not sum, or
// NoBit. Position 8 is the lowest bit of the second byte.
func flippedBit(b []byte, sum uint32) int {
	difference := crc(b) ^ sum
	effect := uint32(1) // of the bit at this position on the checksum
	for position := 8*len(b) - 1; position >= 0; position-- {
		effect = effect>>1 ^ (effect&1)*crc32.Castagnoli
		if effect == difference {
			return position
		}
	}
	return NoBit
}

// flipBit inverts the bit at a position that flippedBit has returned.
func flipBit(b []byte, position int) { b[position/8] ^= 1 << (position % 8) }

// intactButForSum reports whether the checksum of b is sum, except for at most one bit of sum.
func intactButForSum(b []byte, sum uint32) bool { return bits.OnesCount32(crc(b)^sum) <= 1 }

// correctHeader corrects one flipped bit in the header of a slot or commit, which ends with its
// checksum. It leaves other damage as it is.
func correctHeader(header []byte) {
	fields, stored := header[:len(header)-4], header[len(header)-4:]
	sum := binary.LittleEndian.Uint32(stored)
	if intactButForSum(fields, sum) {
		binary.LittleEndian.PutUint32(stored, crc(fields))
	} else if position := flippedBit(fields, sum); position != NoBit {
		flipBit(fields, position)
	}
}

// correctFrameHeaders corrects one flipped bit in the frame headers of a commit's body. It reports
// whether they are intact afterwards.
func correctFrameHeaders(h commitHeader, body []byte) bool {
	starts, headers, complete := frameHeaders(h, body)
	if complete && crc(headers) == h.BodyCRC {
		return true
	}
	if position := flippedBit(headers, h.BodyCRC); complete && position != NoBit {
		const bitsPerHeader = 8 * frameHeaderSize
		flipBit(body[starts[position/bitsPerHeader]:], position%bitsPerHeader)
		return true
	}
	// A wrong length hides the later headers. It is in the first frame whose payload does not match.
	for _, start := range starts {
		f, _ := getFrameHeader(body[start:])
		rest := body[start+frameHeaderSize:]
		if uint64(f.Len) > uint64(len(rest)) || crc(rest[:f.Len]) != f.CRC {
			return correctLength(h, body, start)
		}
	}
	return false
}

// correctLength tries each bit of the length of the frame that begins at start.
func correctLength(h commitHeader, body []byte, start int) bool {
	for position := range 32 {
		flipBit(body[start:], position)
		if _, headers, complete := frameHeaders(h, body); complete && crc(headers) == h.BodyCRC {
			return true
		}
		flipBit(body[start:], position)
	}
	return false
}

// frameHeaders follows the lengths of the frames in a body. It returns where each frame begins, their
// headers in a row, and whether the frames fill the body exactly.
func frameHeaders(h commitHeader, body []byte) (starts []int, headers []byte, complete bool) {
	at, end := int64(0), int64(len(body))
	for range h.Frames {
		if at+frameHeaderSize > end {
			return starts, headers, false
		}
		starts = append(starts, int(at))
		headers = append(headers, body[at:at+frameHeaderSize]...)
		f, _ := getFrameHeader(body[at:])
		at += frameHeaderSize + int64(f.Len)
	}
	return starts, headers, at == end
}

// hasOneBit reports whether exactly one bit of b is set.
func hasOneBit(b []byte) bool {
	count := 0
	for _, c := range b {
		count += bits.OnesCount8(c)
	}
	return count == 1
}
