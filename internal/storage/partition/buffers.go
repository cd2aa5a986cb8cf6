package partition

import "sync"

// keptBufferBytes limits the buffers that are kept for the next writes. It is enough for one group.
const keptBufferBytes = 2 * groupBytes

// bufferList holds the buffers of the maintenance between their uses. A sync.Pool would let the buffer of every writer grow
// to the largest write.
type bufferList struct {
	mu    sync.Mutex // guards the following fields
	free  [][]byte
	bytes int // their capacity
}

// take returns an empty buffer, which may be nil.
func (b *bufferList) take() (buf []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if n := len(b.free) - 1; n >= 0 {
		buf, b.free[n] = b.free[n], nil
		b.free, b.bytes = b.free[:n], b.bytes-cap(buf)
	}
	return buf
}

// put keeps a buffer if there is room for it.
func (b *bufferList) put(buf []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if cap(buf) > 0 && b.bytes+cap(buf) <= keptBufferBytes {
		b.free, b.bytes = append(b.free, buf[:0]), b.bytes+cap(buf)
	}
}
