package recordbatch

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/pierrec/lz4/v4"
)

var (
	errLZ4Frame     = errors.New("not an LZ4 frame that Kafka clients can read")
	errLZ4Linked    = errors.New("LZ4 blocks depend on each other; Kafka clients read independent blocks only")
	errLZ4Truncated = errors.New("truncated LZ4 frame")
	errLZ4Trailing  = errors.New("data after the first LZ4 frame")
)

// LZ4 frame header, little endian: magic 4, flags 1, block size 1, content size 8 if flagged, header checksum 1.
const (
	lz4Magic      = 0x184d2204
	lz4HeaderSize = 7

	lz4VersionMask     = 0xc0
	lz4Version         = 0x40
	lz4Independent     = 0x20
	lz4BlockChecksums  = 0x10
	lz4ContentSize     = 0x08
	lz4ContentChecksum = 0x04
	lz4Unsupported     = 0x03 // a reserved bit and the dictionary ID

	lz4Uncompressed = 1 << 31 // flag in the size of a block
)

func unlz4(dst, src []byte, limit int) ([]byte, error) {
	if err := checkLZ4Frame(src); err != nil {
		return dst, err
	}
	z, _ := lz4Readers.Get().(*lz4.Reader)
	if z == nil {
		z = lz4.NewReader(nil)
	}
	defer lz4Readers.Put(z)
	z.Reset(bytes.NewReader(src))
	return readAll(dst, z, limit)
}

// checkLZ4Frame returns an error unless src is exactly one frame of independent blocks. The LZ4 library also reads linked blocks, several
// frames, and legacy and skippable frames. Java clients fail on these or stop after the first frame, and librdkafka rejects data after it.
// The library verifies the checksums and the content of the blocks.
func checkLZ4Frame(src []byte) error {
	le := binary.LittleEndian
	if len(src) < lz4HeaderSize {
		return errLZ4Truncated
	}
	flags := src[4]
	if le.Uint32(src) != lz4Magic || flags&lz4VersionMask != lz4Version || flags&lz4Unsupported != 0 {
		return errLZ4Frame
	}
	if flags&lz4Independent == 0 {
		return errLZ4Linked
	}
	at, blockTail, frameTail := lz4HeaderSize, 0, 0
	if flags&lz4ContentSize != 0 {
		at += 8
	}
	if flags&lz4BlockChecksums != 0 {
		blockTail = 4
	}
	if flags&lz4ContentChecksum != 0 {
		frameTail = 4
	}
	for {
		if len(src)-at < 4 {
			return errLZ4Truncated
		}
		size := int(le.Uint32(src[at:]) &^ lz4Uncompressed)
		at += 4
		if size == 0 {
			break
		}
		if size > len(src)-at {
			return errLZ4Truncated
		}
		at += size + blockTail
	}
	switch end := at + frameTail; {
	case end > len(src):
		return errLZ4Truncated
	case end < len(src):
		return errLZ4Trailing
	}
	return nil
}
