package objstore

import (
	"errors"
	"strings"
	"syscall"
)

// ErrFull is returned for a write that a bucket refuses for lack of space. Match with Full.
var ErrFull = errors.New("the store is full")

// Full reports whether a write has failed because a bucket or directory has no space left, or is over its quota. Reads and deletes may work.
func Full(err error) bool {
	return errors.Is(err, ErrFull) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// SaysFull is Full for an error that another node has reported as text.
func SaysFull(text string) bool {
	return strings.Contains(text, ErrFull.Error()) || strings.Contains(text, syscall.ENOSPC.Error()) || strings.Contains(text, syscall.EDQUOT.Error())
}
