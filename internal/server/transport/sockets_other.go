//go:build !linux

package transport

const ReportsUnacked = false

// unackedBytes is not supported on this platform. Progress is detected only when a full socket becomes writable again.
func unackedBytes(uintptr) int { return 0 }

// limitUnsent is not supported on this platform. The kernel's own limits apply.
func limitUnsent(uintptr, int) error { return nil }
