package vfs

import (
	"errors"
	"syscall"
)

// OutOfSpace reports whether err means that the disk is full (ENOSPC) or the quota used up (EDQUOT).
func OutOfSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
