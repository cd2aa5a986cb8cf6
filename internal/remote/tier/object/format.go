package object

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/twmb/franz-go/pkg/kbin"
)

// Errors of this package; match with errors.Is. Functions that read also return those of the store, such as objstore.ErrNotFound.
var (
	// ErrDamaged is returned for an object that is not what its parent describes, or does not follow its format.
	ErrDamaged = errors.New("object is damaged")
	// ErrNewer is returned for an intact object in a format that this release does not know.
	ErrNewer = errors.New("object was written by a later release")
)

// Sizes that writers use unless a test chooses others. Readers do not depend on them.
const (
	ChunkBytes  = 64 << 20 // of the batches of a chunk, unless it has only one
	BlockBytes  = 4 << 20  // of a block, unless it has only one batch
	PageEntries = 1024     // also the limit for a page, and for the entries in a manifest itself
)

// Limits of the formats.
const (
	MaxDataBytes     = 1 << 30  // of the batches of a chunk
	MaxFooterBytes   = 16 << 20 // of its footer
	MaxManifestBytes = 16 << 20
)

const (
	formatVersion = 1
	magicFooter   = "CHKC"
	magicManifest = "CHKM"
	magicPage     = "CHKP"
	// frameBytes is what every footer, manifest and page has around its body: magic and version, then size and checksum.
	frameBytes = 4 + 2 + 4 + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
}

// Lost reports whether err means that an object is missing or damaged, so that trying again does not help.
func Lost(err error) bool { return errors.Is(err, ErrDamaged) || errors.Is(err, objstore.ErrNotFound) }

// readError adds the name of an object to an error. A wrong size is damage.
func readError(name string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, objstore.ErrSize):
		return fmt.Errorf("read %s: %w: %w", name, ErrDamaged, err)
	}
	return fmt.Errorf("read %s: %w", name, err)
}

func beginFrame(dst []byte, magic string) []byte {
	return binary.BigEndian.AppendUint16(append(dst, magic...), formatVersion)
}

// endFrame ends the frame that begins at position from, and returns its checksum.
func endFrame(dst []byte, from int) ([]byte, uint32) {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(dst)-from+8))
	sum := checksum(dst[from:])
	return binary.BigEndian.AppendUint32(dst, sum), sum
}

// openFrame checks the frame b, and returns its body and checksum.
func openFrame(b []byte, magic string) (body kbin.Reader, sum uint32, err error) {
	n := len(b)
	if n < frameBytes || string(b[:4]) != magic {
		return body, 0, damaged("it does not begin with %q", magic)
	}
	sum = binary.BigEndian.Uint32(b[n-4:])
	if int64(binary.BigEndian.Uint32(b[n-8:])) != int64(n) || checksum(b[:n-4]) != sum {
		return body, 0, damaged("wrong checksum")
	}
	if v := binary.BigEndian.Uint16(b[4:]); v != formatVersion {
		return body, 0, fmt.Errorf("%w: format %d", ErrNewer, v)
	}
	return kbin.Reader{Src: b[6 : n-8]}, sum, nil
}

// errSwapped is returned for an intact object that is not the expected one.
var errSwapped = damaged("its checksum is not the expected one")

// readList reads a count, and that many items of size bytes. A count that exceeds the input fails the reader.
func readList[T any](r *kbin.Reader, size int, read func(*kbin.Reader) T) []T {
	n := int64(r.Uint32())
	if n*int64(size) > int64(len(r.Src)) {
		r.Span(len(r.Src) + 1)
		return nil
	}
	if n == 0 {
		return nil
	}
	list := make([]T, n)
	for i := range list {
		list[i] = read(r)
	}
	return list
}

func appendList[T any](b []byte, list []T, add func(*T, []byte) []byte) []byte {
	b = kbin.AppendUint32(b, uint32(len(list)))
	for i := range list {
		b = add(&list[i], b)
	}
	return b
}

// finished returns an error unless exactly the whole body was read.
func finished(r *kbin.Reader) error {
	if !r.Ok() || len(r.Src) > 0 {
		return damaged("its lists do not match its size")
	}
	return nil
}

func appendInt64s(b []byte, values ...int64) []byte {
	for _, v := range values {
		b = kbin.AppendInt64(b, v)
	}
	return b
}

func (id ID) append(b []byte) []byte {
	return kbin.AppendInt64(kbin.AppendInt32(kbin.AppendInt64(b, id.Sequence), id.Epoch), int64(id.Random))
}

func readID(r *kbin.Reader) ID {
	return ID{Sequence: r.Int64(), Epoch: r.Int32(), Random: uint64(r.Int64())}
}
