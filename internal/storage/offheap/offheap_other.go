//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package offheap

// Alloc returns size bytes of zeroed memory.
func Alloc(size int) ([]byte, error) { return make([]byte, size), nil }

// Free leaves the memory to the collector.
func Free([]byte) {}
