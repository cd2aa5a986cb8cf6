package membership

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// reserve allocates blocks for the first bytes of the store, and fills its holes: a vote or a change of members must not fail because the disk is full. A
// failed write would end the process. The node still starts if the file system cannot reserve space or the disk is full.
func reserve(path string, bytes int64) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("reserve space for raft store: %w", err)
	}
	_ = unix.Fallocate(int(f.Fd()), 0, 0, bytes)
	return f.Close()
}
