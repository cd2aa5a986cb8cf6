//go:build unix

package platform

import (
	"io/fs"
	"syscall"
)

// ErrReset is the system's error for a connection that the other side has reset.
const ErrReset = syscall.ECONNRESET

// Permissions returns the permission bits of a file, to check who else may read it.
func Permissions(info fs.FileInfo) fs.FileMode { return info.Mode().Perm() }
