package owner

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// Hash is the hash of an entry of the metadata log. It covers all entries before.
type Hash = [16]byte

// Mark is the content of the object.
type Mark struct {
	// Serial makes each content unique, because S3 derives the version of an object from its content.
	Serial uint64
	Offset int64
	Hash   Hash
	TimeMs int64
	// Claiming is set from the first to the last step of a claim. Meanwhile no copy owns the prefix.
	Claiming bool
}

const (
	magic        = "CHRKOWNR"
	version      = 1
	flagClaiming = 1
	markBytes    = 56
	// mostBytes leaves room for later versions, which must not look damaged.
	mostBytes = 4096
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Name returns the name of a cluster's object.
func Name(clusterID string) string { return object.ClusterName(clusterID) + "/owner" }

// Encode returns the bytes of the object.
func (m Mark) Encode() []byte {
	var flags uint16
	if m.Claiming {
		flags = flagClaiming
	}
	b := binary.BigEndian.AppendUint16([]byte(magic), version)
	b = binary.BigEndian.AppendUint16(b, flags)
	b = binary.BigEndian.AppendUint64(b, m.Serial)
	b = binary.BigEndian.AppendUint64(b, uint64(m.Offset))
	b = append(b, m.Hash[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(m.TimeMs))
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// Decode is the inverse of Encode. Its errors wrap ErrDamaged or ErrVersion.
func Decode(b []byte) (Mark, error) {
	body := len(b) - 4
	if body < len(magic)+2 || string(b[:len(magic)]) != magic || binary.BigEndian.Uint32(b[body:]) != crc32.Checksum(b[:body], castagnoli) {
		return Mark{}, fmt.Errorf("%w: wrong magic or checksum", ErrDamaged)
	}
	if v := binary.BigEndian.Uint16(b[8:]); v != version {
		return Mark{}, fmt.Errorf("%w: version %d", ErrVersion, v)
	}
	if len(b) != markBytes {
		return Mark{}, fmt.Errorf("%w: %d bytes", ErrDamaged, len(b))
	}
	flags := binary.BigEndian.Uint16(b[10:])
	m := Mark{Claiming: flags == flagClaiming, Serial: binary.BigEndian.Uint64(b[12:]), Offset: int64(binary.BigEndian.Uint64(b[20:])),
		Hash: Hash(b[28:44]), TimeMs: int64(binary.BigEndian.Uint64(b[44:]))}
	if flags > flagClaiming || m.Offset < 0 {
		return Mark{}, fmt.Errorf("%w: flags %#x, offset %d", ErrDamaged, flags, m.Offset)
	}
	return m, nil
}
