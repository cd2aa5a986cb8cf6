package recordbatch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// storedLZ4 returns an LZ4 frame with p as one uncompressed block. checksum is the header checksum that matches flags.
func storedLZ4(flags, checksum byte, p []byte) []byte {
	le := binary.LittleEndian
	b := append(le.AppendUint32(nil, lz4Magic), flags, 0x40, checksum) // 64 KiB blocks
	b = append(le.AppendUint32(b, uint32(len(p))|lz4Uncompressed), p...)
	return le.AppendUint32(b, 0)
}

// storedZstd returns a zstd frame with p as one raw block and a window of 1<<log bytes.
func storedZstd(log byte, p []byte) []byte {
	b := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, (log - 10) << 3}
	n := uint32(len(p))<<3 | 1
	return append(append(b, byte(n), byte(n>>8), byte(n>>16)), p...)
}

func writeLZ4(t *testing.T, p []byte, options ...lz4.Option) []byte {
	t.Helper()
	var out bytes.Buffer
	w := lz4.NewWriter(&out)
	err := w.Apply(options...)
	_, writeErr := w.Write(p)
	if err := errors.Join(err, writeErr, w.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func writeGzip(t *testing.T, p []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := w.Write(p)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// TestCompressedRecordsAreReadableByEveryClient checks which framings are accepted. The expectations are the behavior of the broker and the
// consumer of Apache Kafka 4.3.1, except that a batch that librdkafka or the Go clients cannot read is rejected.
func TestCompressedRecordsAreReadableByEveryClient(t *testing.T) {
	batch := build(t, None, 100, nil)
	p := batch[HeaderSize:]
	half := len(p) / 2
	encoder, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	z := func(p []byte) []byte { return encoder.EncodeAll(p, nil) }
	join := func(parts ...[]byte) []byte { return bytes.Join(parts, nil) }
	skippable := []byte{0x50, 0x2a, 0x4d, 0x18, 4, 0, 0, 0, 1, 2, 3, 4}
	block := func(p []byte) []byte {
		b := snappy.Encode(nil, p)
		return append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...)
	}
	xerialHead := join(xerialMagic, []byte{0, 0, 0, 1, 0, 0, 0, 1})
	badSum := writeLZ4(t, p)
	badSum[len(badSum)-1] ^= 1

	for _, tt := range []struct {
		name     string
		codec    Codec
		payload  []byte
		readable bool
	}{
		{"gzip, two members", Gzip, join(writeGzip(t, p[:half]), writeGzip(t, p[half:])), true},
		{"gzip, trailing bytes", Gzip, join(writeGzip(t, p), make([]byte, 20)), false},
		{"snappy, raw", Snappy, snappy.Encode(nil, p), true},
		{"snappy, small blocks", Snappy, join(xerialHead, block(p[:half]), block(p[half:])), true},
		{"snappy, two streams", Snappy, join(xerialHead, block(p[:half]), xerialHead, block(p[half:])), false},
		{"lz4, stored", LZ4, storedLZ4(0x60, 0x82, p), true},
		{"lz4, content size", LZ4, writeLZ4(t, p, lz4.SizeOption(uint64(len(p)))), true},
		{"lz4, block checksums", LZ4, writeLZ4(t, p, lz4.BlockChecksumOption(true)), true},
		{"lz4, no checksum", LZ4, writeLZ4(t, p, lz4.ChecksumOption(false)), true},
		{"lz4, wrong checksum", LZ4, badSum, false},
		{"lz4, linked blocks", LZ4, storedLZ4(0x40, 0xc0, p), false},
		{"lz4, two frames", LZ4, join(writeLZ4(t, p[:half]), writeLZ4(t, p[half:])), false},
		{"lz4, an empty frame first", LZ4, join(writeLZ4(t, nil), writeLZ4(t, p)), false},
		{"lz4, an empty frame last", LZ4, join(writeLZ4(t, p), writeLZ4(t, nil)), false},
		{"lz4, a skippable frame first", LZ4, join(skippable, writeLZ4(t, p)), false},
		{"lz4, legacy", LZ4, writeLZ4(t, p, lz4.LegacyOption(true)), false},
		{"zstd, two frames", Zstd, join(z(p[:half]), z(p[half:])), true},
		{"zstd, a skippable frame first", Zstd, join(skippable, z(p)), true},
		{"zstd, trailing bytes", Zstd, join(z(p), []byte{1, 2, 3}), false},
		{"zstd, window of 128 MiB", Zstd, storedZstd(27, p), true},
		{"zstd, window of 256 MiB", Zstd, storedZstd(28, p), false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b := relength(bytes.Clone(batch[:HeaderSize]), tt.payload)
			b[22] = byte(tt.codec)
			binary.BigEndian.PutUint32(b[positionCRC:], Checksum(b))
			if _, err := Validate(b, Limits{Deep: true, DeepCompressed: true}); (err == nil) != tt.readable {
				t.Fatalf("readable: %v; validate: %v", tt.readable, err)
			}
		})
	}
}

func TestTruncatedLZ4IsRefused(t *testing.T) {
	frame := writeLZ4(t, []byte("some records"), lz4.SizeOption(12), lz4.BlockChecksumOption(true))
	for n := range frame {
		if err := checkLZ4Frame(frame[:n]); !errors.Is(err, errLZ4Truncated) {
			t.Fatalf("%d of %d bytes: %v", n, len(frame), err)
		}
	}
	if err := checkLZ4Frame(frame); err != nil {
		t.Fatal(err)
	}
}
