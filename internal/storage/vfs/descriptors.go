package vfs

import (
	"errors"
	"syscall"
	"time"
)

const (
	// descriptorWait is how long a call that needs a descriptor only briefly waits for one.
	descriptorWait  = 10 * time.Second
	descriptorRetry = 10 * time.Millisecond
)

// OutOfDescriptors reports whether err means that no more files can be opened, by this process (EMFILE) or by any (ENFILE). The file was
// not changed, and the call can succeed after other files or connections have been closed.
func OutOfDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// awaitDescriptor retries open for up to wait while it fails for lack of a descriptor, and returns its last error.
func awaitDescriptor(wait time.Duration, open func() error) error {
	err := open()
	for deadline := time.Now().Add(wait); OutOfDescriptors(err) && time.Now().Before(deadline); err = open() {
		time.Sleep(descriptorRetry)
	}
	return err
}
