//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package vfs

import (
	"fmt"
	"io"
	"runtime"
)

// LockDir is not supported without flock.
func LockDir(dir string) (*Lock, error) { return nil, unsupported(dir) }

// ShareDir is not supported without flock.
func ShareDir(dir string) (io.Closer, error) { return nil, unsupported(dir) }

func unsupported(dir string) error {
	return fmt.Errorf("the data directory %s cannot be opened on %s: run this command on the node's machine, or in WSL", dir, runtime.GOOS)
}
