// Package offheap allocates memory outside the Go heap. The collector neither scans nor counts it, pages take real memory only once they
// are touched, and Free returns them to the operating system at once.
//
// Files: offheap_unix.go (anonymous mappings), offheap_other.go (the Go heap, where there are none).
package offheap
