package metadata

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/bits"
)

// Hash is the sum, modulo 2^128, of the hashes of an image's entities. It is updated incrementally, by adding the hashes of new entities
// and subtracting those of removed ones.
type Hash struct{ hi, lo uint64 }

func (h Hash) plus(o Hash) Hash {
	lo, carry := bits.Add64(h.lo, o.lo, 0)
	hi, _ := bits.Add64(h.hi, o.hi, carry)
	return Hash{hi, lo}
}

func (h Hash) minus(o Hash) Hash {
	lo, borrow := bits.Sub64(h.lo, o.lo, 0)
	hi, _ := bits.Sub64(h.hi, o.hi, borrow)
	return Hash{hi, lo}
}

// Bytes returns the hash as written in the log and in snapshots.
func (h Hash) Bytes() [16]byte {
	var b [16]byte
	binary.BigEndian.PutUint64(b[:8], h.hi)
	binary.BigEndian.PutUint64(b[8:], h.lo)
	return b
}

// HashFromBytes is the inverse of Bytes.
func HashFromBytes(b [16]byte) Hash {
	return Hash{binary.BigEndian.Uint64(b[:8]), binary.BigEndian.Uint64(b[8:])}
}

// String returns the hash in hexadecimal.
func (h Hash) String() string {
	b := h.Bytes()
	return hex.EncodeToString(b[:])
}

// MarshalText returns the hash in hexadecimal.
func (h Hash) MarshalText() ([]byte, error) { return []byte(h.String()), nil }

// UnmarshalText parses the hexadecimal form.
func (h *Hash) UnmarshalText(text []byte) error {
	var b [16]byte
	if len(text) != 2*len(b) {
		return fmt.Errorf("read hash: %d characters instead of %d", len(text), 2*len(b))
	}
	if _, err := hex.Decode(b[:], text); err != nil {
		return fmt.Errorf("read hash: %w", err)
	}
	*h = HashFromBytes(b)
	return nil
}

// entityHash returns the hash of one entity, computed from its key and canonical value.
func entityHash(key string, value []byte) Hash {
	var scratch [512]byte
	b := append(scratch[:0], key...)
	b = append(b, 0)
	b = append(b, value...)
	sum := sha256.Sum256(b)
	return Hash{binary.BigEndian.Uint64(sum[:8]), binary.BigEndian.Uint64(sum[8:16])}
}
