//go:build linux || darwin

package s3

import (
	"syscall"

	"golang.org/x/sys/unix"
)

const maxUnsentBytes = 128 << 10

// limitUnsent keeps the kernel from accepting megabytes that a slow link needs minutes to send, which would look like a stall.
func limitUnsent(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsentBytes) // without it, progress is only coarser
	})
}
