package vfs

import (
	"fmt"
	"os"
)

// LockName is the name of the file that LockDir locks.
const LockName = "LOCK"

// LockedError is returned when another process holds the lock of a directory.
type LockedError struct {
	Dir string
	PID int // 0 if unknown
}

func (e *LockedError) Error() string {
	if e.PID == 0 {
		return fmt.Sprintf("directory %s is in use by another process", e.Dir)
	}
	return fmt.Sprintf("directory %s is in use by process %d", e.Dir, e.PID)
}

// Lock is a held directory lock. The kernel releases it when the process ends, even after a crash.
type Lock struct{ f *os.File }

// Close releases the lock. It does not remove the file, because two processes could then lock two files with the same name.
func (l *Lock) Close() error {
	if err := l.f.Truncate(0); err != nil {
		_ = l.f.Close()
		return fmt.Errorf("clear lock file: %w", err)
	}
	return l.f.Close()
}
