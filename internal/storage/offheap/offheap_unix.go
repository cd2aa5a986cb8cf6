//go:build linux || darwin || freebsd || netbsd || openbsd || dragonfly

package offheap

import "golang.org/x/sys/unix"

// Alloc returns size bytes of zeroed memory.
func Alloc(size int) ([]byte, error) {
	return unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
}

// Free frees what Alloc has returned. It must not be used afterwards.
func Free(b []byte) { _ = unix.Munmap(b) }
