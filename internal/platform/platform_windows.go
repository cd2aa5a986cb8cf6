package platform

import (
	"io/fs"
	"syscall"
)

// ErrReset is the system's error for a connection that the other side has reset.
const ErrReset = syscall.WSAECONNRESET

// Permissions returns only the owner's bits. Windows has access control lists instead, and Go reports every file as readable by all.
func Permissions(info fs.FileInfo) fs.FileMode { return info.Mode().Perm() & 0o700 }
