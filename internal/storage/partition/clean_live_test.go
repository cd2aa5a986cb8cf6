package partition

import "testing"

// An offset is ruled out only if it is in the range and is not the latest of its key, also where offsets share a bit.
func TestLiveOffsets(t *testing.T) {
	const from = 1000
	for _, n := range []int64{200, maxLiveBits - 1, maxLiveBits, 1 << 40} {
		to, latest := from+n, map[keyHash]int64{}
		kept := []int64{from - 1, from, from + 63, from + 64, to - 1, to}
		for i, offset := range kept {
			latest[keyHash{uint64(i)}] = offset
		}
		live := newLiveOffsets(from, to, latest)
		for _, offset := range append(kept, 0, to+1) {
			if live.lacks(offset) {
				t.Errorf("%d offsets: %d is ruled out", n, offset)
			}
		}
		if !live.lacks(from + n/2) {
			t.Errorf("%d offsets: the one in the middle is not ruled out", n)
		}
		if bits := 64 * len(live.words); bits > maxLiveBits {
			t.Errorf("%d offsets take %d bits", n, bits)
		}
	}
}
