//go:build !linux && !darwin

package s3

import "syscall"

// limitUnsent does nothing: this system has no limit for the unsent bytes of a socket.
func limitUnsent(_, _ string, _ syscall.RawConn) error { return nil }
