package partition

// maxLiveBits limits the size of liveOffsets, to 2 MiB.
const maxLiveBits = 1 << 24

// liveOffsets has a bit for each offset in [from, to) that is the latest of its key. If there are too many offsets, neighbours share a
// bit. The cleaner reads it in order, so it rules out most records without a hash and a cache miss in the map of keys.
type liveOffsets struct {
	from, to int64
	shift    int // 1<<shift offsets share a bit
	words    []uint64
}

// newLiveOffsets marks the offsets in latest, which must cover all keys of [from, to).
func newLiveOffsets(from, to int64, latest map[keyHash]int64) liveOffsets {
	o := liveOffsets{from: from, to: max(from, to)}
	for (o.to-from)>>o.shift >= maxLiveBits {
		o.shift++
	}
	o.words = make([]uint64, (o.to-from)>>o.shift/64+1)
	for _, offset := range latest {
		if offset >= from && offset < to {
			bit := (offset - from) >> o.shift
			o.words[bit/64] |= 1 << (bit % 64)
		}
	}
	return o
}

// lacks reports whether an offset is known not to be the latest of its key.
func (o *liveOffsets) lacks(offset int64) bool {
	bit := (offset - o.from) >> o.shift
	return offset >= o.from && offset < o.to && o.words[bit/64]&(1<<(bit%64)) == 0
}
