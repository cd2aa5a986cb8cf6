package partition

import (
	"encoding/binary"
	"slices"
)

// batchFields is the number of varints of one batch in a window.
const batchFields = 5

// window contains the remembered batches of a producer, oldest first, encoded as in a producer snapshot. A batch takes about 14 bytes
// instead of 32, which matters because a node may have a million windows.
type window []byte

func (b *producerBatch) appendTo(dst []byte) []byte {
	for _, v := range [batchFields]int64{b.lastOffset, b.timestampMs, int64(b.lastSeq), int64(b.delta), int64(b.epoch)} {
		dst = binary.AppendVarint(dst, v)
	}
	return dst
}

// next returns the oldest batch and the others. The window must not be empty.
func (w window) next() (producerBatch, window) {
	var v [batchFields]int64
	for i := range v {
		var n int
		v[i], n = binary.Varint(w)
		w = w[n:]
	}
	return producerBatch{lastOffset: v[0], timestampMs: v[1], lastSeq: int32(v[2]), delta: int32(v[3]), epoch: int16(v[4])}, w
}

// count returns the number of batches.
func (w window) count() int {
	n := 0
	for _, c := range w {
		n += int(^c >> 7) // the last byte of a varint has no high bit
	}
	return n / batchFields
}

// newest returns the last n batches, or all if there are fewer.
func (w window) newest(n int) window {
	ends := n * batchFields
	for i := len(w) - 1; i >= 0; i-- {
		if ends -= int(^w[i] >> 7); ends < 0 {
			return w[i+1:]
		}
	}
	return w
}

// last returns the newest batch, if there is one.
func (w window) last() (b producerBatch, ok bool) {
	if len(w) == 0 {
		return b, false
	}
	b, _ = w.newest(1).next()
	return b, true
}

// split returns the batches that end below offset, and the others.
func (w window) split(offset int64) (below, rest window) {
	for rest = w; len(rest) > 0; {
		b, after := rest.next()
		if b.lastOffset >= offset {
			break
		}
		rest = after
	}
	return w[:len(w)-len(rest)], rest
}

// push adds a batch, and removes the oldest ones that maxRetained does not require at the high watermark hw. It reuses the memory of w.
func (w window) push(b *producerBatch, hw int64) window {
	var buf [batchFields * binary.MaxVarintLen64]byte
	added := b.appendTo(buf[:0])
	committed, keep := w, duplicateWindow-1
	if b.lastOffset >= hw {
		keep++
		if last, ok := w.last(); ok && last.lastOffset >= hw {
			committed, _ = w.split(hw)
		}
	}
	kept := w[len(committed)-len(committed.newest(keep)):]
	if len(kept) >= maxRetained*batchFields {
		kept = kept.newest(maxRetained - 1)
	}
	if size := len(kept) + len(added); size > cap(w) || 4*size < cap(w) {
		return slices.Concat(kept, added) // unlike append, it leaves no room to grow
	}
	return append(w[:copy(w, kept)], added...)
}
