package kafkaserver

import (
	"math/bits"
	"sync"
	"sync/atomic"
)

// Buffer sizes are powers of two from smallestBuffer to largestBuffer. Larger buffers are allocated on demand and not kept. The free lists
// replace sync.Pool, which a garbage collection empties: the first access to fresh memory costs more than filling it.
const (
	smallestBuffer = 1 << 10
	largestBuffer  = 16 << 20
	keptPerClass   = 8 << 20 // free bytes kept per size with full budgets
)

// buffer is a byte slice that release returns to its free list.
type buffer struct {
	b     []byte
	class int8 // -1: not returned to a free list
	taken *byteBudget
	cost  int64
	// lane is charged cost too, and inLanes counts that for the connection; nil for most buffers.
	lane    *byteBudget
	inLanes *atomic.Int64
}

type bufferClass struct {
	mu   sync.Mutex // guards the rest
	free []*buffer  // last in, first out, to reuse memory that is still cached
	low  int        // minimum length of free since the last trim: buffers that were not needed
}

var bufferClasses [15]bufferClass // 1 KiB ... 16 MiB

// keptBytes is keptPerClass for the memory of this process. One buffer of up to twice the size is kept too.
var keptBytes atomic.Int64

func init() { keptBytes.Store(keptPerClass) }

// getBuffer returns an empty buffer with room for n bytes.
func getBuffer(n int) *buffer {
	class := bufferClassOf(n)
	if class < 0 {
		return &buffer{b: make([]byte, 0, n), class: -1}
	}
	c := &bufferClasses[class]
	c.mu.Lock()
	if k := len(c.free); k > 0 {
		b := c.free[k-1]
		c.free[k-1] = nil
		c.free = c.free[:k-1]
		if k-1 < c.low {
			c.low = k - 1
		}
		c.mu.Unlock()
		return b
	}
	c.mu.Unlock()
	return &buffer{b: make([]byte, 0, smallestBuffer<<class), class: int8(class)}
}

// release returns the buffer to its free list and its bytes to their budget. The buffer must not be used afterwards.
func (b *buffer) release() {
	if b == nil {
		return
	}
	if b.lane != nil {
		b.lane.give(b.cost)
		b.inLanes.Add(-b.cost)
		b.lane, b.inLanes = nil, nil
	}
	if b.taken != nil {
		b.taken.give(b.cost)
		b.taken, b.cost = nil, 0
	}
	if b.class < 0 || cap(b.b) != smallestBuffer<<b.class {
		return // grown by append, or too large to keep
	}
	b.b = b.b[:0]
	c := &bufferClasses[b.class]
	c.mu.Lock()
	if kept := keptBytes.Load(); int64(len(c.free)) < kept>>(10+b.class) || len(c.free) == 0 && int64(cap(b.b)) <= 2*kept {
		c.free = append(c.free, b)
	}
	c.mu.Unlock()
}

// trimBuffers drops free buffers that were not needed since the last call.
func trimBuffers() {
	for i := range bufferClasses {
		c := &bufferClasses[i]
		c.mu.Lock()
		drop := (c.low + 1) / 2
		if drop > len(c.free) {
			drop = len(c.free)
		}
		n := copy(c.free, c.free[drop:])
		clear(c.free[n:])
		c.free = c.free[:n]
		c.low = len(c.free)
		c.mu.Unlock()
	}
}

// bufferClassOf returns the index of the smallest class with room for n bytes, or -1 if there is none.
func bufferClassOf(n int) int {
	if n <= smallestBuffer {
		return 0
	}
	class := bits.Len(uint(n-1)) - 10
	if class >= len(bufferClasses) {
		return -1
	}
	return class
}
