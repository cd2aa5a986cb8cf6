package metadata

import (
	"bytes"

	"github.com/chronik-io/chronik/internal/uuid"
)

// lostDiskPrefix begins the id of a lost disk. It is printed as "lostDisk".
var lostDiskPrefix = []byte{0x96, 0x8b, 0x2d, 0x0e, 0x2b, 0x24}

// NewLostDisk returns a unique disk id for a node whose disk is lost and has no replacement yet.
func NewLostDisk() uuid.UUID {
	id := uuid.New()
	copy(id[:], lostDiskPrefix)
	return id
}

// IsLostDisk reports whether a disk id is a result of NewLostDisk.
func IsLostDisk(id uuid.UUID) bool { return bytes.HasPrefix(id[:], lostDiskPrefix) }
