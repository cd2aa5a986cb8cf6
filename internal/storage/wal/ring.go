package wal

import (
	"fmt"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/storage/offheap"
)

// chunk is memory that holds consecutive commits as they are on disk.
//
// WAL.mu guards all fields but pins. Only Append (frames, under WAL.mu) and the commit goroutine (header and padding of
// its commit) write to mem. Readers access only payloads of records for which Append has returned.
type chunk struct {
	mem      []byte
	used     int      // end of the last sealed commit
	firstSeq uint64   // sequence of the first commit
	offsets  []uint32 // offset in mem of each commit from firstSeq on
	large    bool     // allocated for one record; freed, not reused

	// pins counts readers. It increases only under WAL.mu, so a goroutine that holds the lock and sees zero owns the
	// memory.
	pins atomic.Int32
}

// lastSeq is the sequence of the last commit placed in the chunk.
func (c *chunk) lastSeq() uint64 { return c.firstSeq + uint64(len(c.offsets)) - 1 }

// ring holds recent commits in memory. The last chunk is being filled. Guarded by WAL.mu.
type ring struct {
	maxBytes  int64
	chunkSize int64
	chunks    []*chunk // oldest first
	bytes     int64    // of all chunks
	waiting   atomic.Bool
}

// tail returns the chunk that is being filled, or nil if it has no room for n bytes.
func (r *ring) tail(n int64) *chunk {
	if len(r.chunks) == 0 {
		return nil
	}
	c := r.chunks[len(r.chunks)-1]
	if c.large || int64(len(c.mem)-c.used) < n {
		return nil
	}
	return c
}

// grow adds a chunk for a commit of n bytes and drops the oldest commits as needed. It returns nil without an error if
// these are not durable yet or are being read.
func (r *ring) grow(n int64, durable uint64) (*chunk, error) {
	size, large := r.chunkSize, false
	if n > size {
		size, large = n, true
	}
	var reuse *chunk
	for r.bytes+size > r.maxBytes && len(r.chunks) > 0 {
		oldest := r.chunks[0]
		// Set this before checking: a reader that unpins the chunk after the check sees it and wakes us.
		r.waiting.Store(true)
		if oldest.lastSeq() > durable || oldest.pins.Load() > 0 {
			if reuse != nil {
				offheap.Free(reuse.mem)
			}
			return nil, nil
		}
		r.waiting.Store(false)
		r.chunks[0] = nil
		r.chunks = r.chunks[1:]
		r.bytes -= int64(len(oldest.mem))
		if reuse == nil && !oldest.large && !large {
			reuse = oldest
			continue
		}
		offheap.Free(oldest.mem)
	}
	if reuse == nil {
		mem, err := offheap.Alloc(int(size))
		if err != nil {
			return nil, fmt.Errorf("allocate %d bytes for the ring: %w", size, err)
		}
		reuse = &chunk{mem: mem, large: large}
	}
	reuse.used, reuse.firstSeq, reuse.offsets = 0, 0, reuse.offsets[:0]
	r.chunks = append(r.chunks, reuse)
	r.bytes += int64(len(reuse.mem))
	return reuse, nil
}

// place records commit seq at the end of the tail chunk c.
func (c *chunk) place(seq uint64) {
	if len(c.offsets) == 0 {
		c.firstSeq = seq
	}
	c.offsets = append(c.offsets, uint32(c.used))
}

// find returns the chunk of commit seq and the commit's offset in it, or nil.
func (r *ring) find(seq uint64) (*chunk, uint32) {
	lo, hi := 0, len(r.chunks)
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if r.chunks[mid].lastSeq() < seq {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	if lo == len(r.chunks) || seq < r.chunks[lo].firstSeq {
		return nil, 0
	}
	c := r.chunks[lo]
	return c, c.offsets[seq-c.firstSeq]
}

// shed removes and returns the oldest chunks, as far as all their commits are at or below seq and nobody reads them. The one
// that is being filled stays.
func (r *ring) shed(seq uint64) (old []*chunk) {
	for len(r.chunks) > 1 && r.chunks[0].lastSeq() <= seq && r.chunks[0].pins.Load() == 0 {
		old = append(old, r.chunks[0])
		r.bytes -= int64(len(r.chunks[0].mem))
		r.chunks[0] = nil
		r.chunks = r.chunks[1:]
	}
	return old
}

// ReleaseMemory frees the memory of durable commits up to seq, in whole chunks. They are read from their files from then on.
func (w *WAL) ReleaseMemory(seq uint64) {
	w.mu.Lock()
	old := w.ring.shed(min(seq, w.durable.Load()))
	w.mu.Unlock()
	for _, c := range old {
		offheap.Free(c.mem)
	}
}

// free releases all memory. No reader may hold a pin.
func (r *ring) free() {
	for _, c := range r.chunks {
		offheap.Free(c.mem)
	}
	r.chunks, r.bytes = nil, 0
}
