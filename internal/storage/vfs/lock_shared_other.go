//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package vfs

import (
	"errors"
	"fmt"
	"io"
)

// ShareDir is not supported without flock.
func ShareDir(dir string) (io.Closer, error) {
	return nil, fmt.Errorf("lock directory %s: %w", dir, errors.ErrUnsupported)
}
