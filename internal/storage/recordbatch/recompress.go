package recordbatch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// Compression is how a topic stores batches. The zero value keeps the codec of the producer.
type Compression struct {
	Fixed bool // all batches get Codec
	Codec Codec
	Level int32 // as in Kafka's setting for the codec; 0 for its default
}

// CompressionOf returns the compression for a value of compression.type, at the default level.
func CompressionOf(name string) Compression {
	if name == "uncompressed" {
		return Compression{Fixed: true}
	}
	for codec := Gzip; codec <= Zstd; codec++ {
		if name == codec.String() {
			return Compression{Fixed: true, Codec: codec}
		}
	}
	return Compression{}
}

// Changes reports whether a batch with the given codec has to be recompressed. As in Kafka, the level is no reason for that.
func (c Compression) Changes(from Codec) bool { return c.Fixed && c.Codec != from }

// Recompress returns a copy of a batch with the records in another codec, and its Info. info is the result of Validate for b. The records
// and all other fields stay unchanged. It returns ErrTooLarge if the copy exceeds maxBytes; 0 means no limit.
func Recompress(b []byte, info Info, to Compression, maxBytes int) ([]byte, Info, error) {
	if maxBytes <= 0 {
		maxBytes = math.MaxInt32
	}
	records := b[HeaderSize:info.Size()]
	if info.Codec() != None {
		limit := DefaultMaxDecompressed
		if to.Codec == None {
			limit = max(min(limit, maxBytes-HeaderSize), 0)
		}
		plain := getBuffer()
		defer putBuffer(plain)
		var err error
		if records, err = Decompress(info.Codec(), (*plain)[:0], records, limit); errors.Is(err, ErrDecompressedSize) {
			return nil, info, fmt.Errorf("recompress more than %d bytes of records as %s: %w", limit, to.Codec, ErrTooLarge)
		} else if err != nil {
			return nil, info, err
		}
		*plain = records
	}
	packed := getBuffer()
	defer putBuffer(packed)
	out, err := compressAt(to.Codec, int(to.Level), append((*packed)[:0], b[:HeaderSize]...), records)
	if err != nil {
		return nil, info, err
	}
	*packed = out
	if len(out) > maxBytes {
		return nil, info, fmt.Errorf("recompress batch as %s to %d bytes, limit %d: %w", to.Codec, len(out), maxBytes, ErrTooLarge)
	}
	be := binary.BigEndian
	be.PutUint32(out[positionLength:], uint32(len(out)-lengthEnd))
	be.PutUint16(out[positionAttributes:], be.Uint16(out[positionAttributes:])&^attrCodecMask|uint16(to.Codec))
	be.PutUint32(out[positionCRC:], Checksum(out))
	info.Header = parse(out)
	return bytes.Clone(out), info, nil
}
