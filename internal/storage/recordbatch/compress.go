package recordbatch

import (
	"bytes"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Encoders by level, because the level of an encoder is fixed.
var (
	gzipWriters  [gzip.BestCompression + 1]sync.Pool      // *gzip.Writer; 0 is the default level
	lz4Writers   [len(lz4Levels)]sync.Pool                // *lz4.Writer
	zstdEncoders [zstd.SpeedBestCompression + 1]sync.Pool // *zstd.Encoder
)

var lz4Levels = [...]lz4.CompressionLevel{lz4.Fast, lz4.Level1, lz4.Level2, lz4.Level3, lz4.Level4, lz4.Level5, lz4.Level6, lz4.Level7, lz4.Level8, lz4.Level9}

// lz4DefaultLevel selects the fast compressor, as in Kafka. The other levels, from 1 to 17, select the one for high compression.
const lz4DefaultLevel = 9

// Compress appends the compressed src to dst.
func Compress(codec Codec, dst, src []byte) ([]byte, error) { return compressAt(codec, 0, dst, src) }

// compressAt is Compress at a level of Kafka's settings, or at the default for 0. The libraries for LZ4 and zstd have fewer levels.
func compressAt(codec Codec, level int, dst, src []byte) ([]byte, error) {
	var err error
	switch codec {
	case None:
		dst = append(dst, src...)
	case Gzip:
		dst, err = compressGzip(level, dst, src)
	case LZ4:
		dst, err = compressLZ4(level, dst, src)
	case Snappy:
		dst = xerial(dst, src)
	case Zstd:
		dst, err = compressZstd(level, dst, src)
	default:
		err = ErrCodec
	}
	if err != nil {
		return dst, fmt.Errorf("compress with %s: %w", codec, err)
	}
	return dst, nil
}

func compressGzip(level int, dst, src []byte) (_ []byte, err error) {
	level = min(max(level, 0), gzip.BestCompression)
	pool := &gzipWriters[level]
	z, _ := pool.Get().(*gzip.Writer)
	if z == nil {
		if level == 0 {
			level = gzip.DefaultCompression
		}
		if z, err = gzip.NewWriterLevel(nil, level); err != nil {
			return dst, err
		}
	}
	defer pool.Put(z)
	return writeStream(z, dst, src)
}

func compressLZ4(level int, dst, src []byte) ([]byte, error) {
	i := min(max(level+1, 0)/2, len(lz4Levels)-1)
	if level == lz4DefaultLevel {
		i = 0
	}
	z, _ := lz4Writers[i].Get().(*lz4.Writer)
	if z == nil {
		z = lz4.NewWriter(nil)
		// Java consumers allocate two blocks for each batch, so the blocks are as small as Kafka's.
		if err := z.Apply(lz4.CompressionLevelOption(lz4Levels[i]), lz4.BlockSizeOption(lz4.Block64Kb)); err != nil {
			return dst, err
		}
	}
	defer lz4Writers[i].Put(z)
	return writeStream(z, dst, src)
}

func compressZstd(level int, dst, src []byte) (_ []byte, err error) {
	speed := zstd.SpeedDefault
	if level != 0 {
		speed = zstd.EncoderLevelFromZstd(level)
	}
	e, _ := zstdEncoders[speed].Get().(*zstd.Encoder)
	if e == nil {
		if e, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(speed), zstd.WithEncoderConcurrency(1)); err != nil {
			return dst, err
		}
	}
	defer zstdEncoders[speed].Put(e)
	return e.EncodeAll(src, dst), nil
}

// streamEncoder is a gzip.Writer or an lz4.Writer.
type streamEncoder interface {
	io.WriteCloser
	Reset(io.Writer)
}

func writeStream(z streamEncoder, dst, src []byte) ([]byte, error) {
	buf := bytes.NewBuffer(dst)
	defer func() { *buf = bytes.Buffer{} }() // the encoder keeps referring to it in its pool
	z.Reset(buf)
	if _, err := z.Write(src); err != nil {
		return dst, err
	}
	err := z.Close()
	return buf.Bytes(), err
}
