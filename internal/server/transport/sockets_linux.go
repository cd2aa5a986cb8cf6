package transport

import "golang.org/x/sys/unix"

// ReportsUnacked reports whether unackedBytes works on this system.
const ReportsUnacked = true

// unackedBytes returns how many written bytes the peer has not acknowledged. It decreases long before a full socket becomes writable again.
func unackedBytes(fd uintptr) int {
	n, err := unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
	if err != nil {
		return 0
	}
	return n
}

// limitUnsent makes the socket accept no more than n bytes beyond those in flight to the client. Without it, the kernel buffers up to 4 MiB
// for each client that does not read, and filling these buffers delays all other clients.
func limitUnsent(fd uintptr, n int) error {
	return unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, n)
}
