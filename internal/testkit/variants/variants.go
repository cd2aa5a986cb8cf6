package variants

import (
	"hash/fnv"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
)

var batch, _ = strconv.Atoi(os.Getenv("CHRONIK_FUZZ_BATCH")) // no variants if it is not set

// Each calls check with the inputs unchanged, and then with each variant stored in them.
func Each(t testing.TB, check func(), inputs ...*[]byte) {
	check()
	if batch <= 1 {
		return
	}
	seed := fnv.New64a()
	originals := make([][]byte, len(inputs))
	for i, in := range inputs {
		originals[i] = *in
		seed.Write(*in)
	}
	r := rand.New(rand.NewPCG(seed.Sum64(), 0))
	for n := 1; n < batch && !t.Failed(); n++ {
		i := r.IntN(len(inputs))
		b := slices.Clone(originals[i])
		for range 1 + r.IntN(3) {
			b = mutate(r, b)
		}
		*inputs[i] = slices.Clip(b) // slicing beyond the end must panic
		check()
		*inputs[i] = originals[i]
	}
}

// mutate makes one random change. Most changes keep the length, so that size prefixes stay valid.
func mutate(r *rand.Rand, b []byte) []byte {
	if len(b) == 0 {
		return append(b, byte(r.Uint32()))
	}
	from := r.IntN(len(b))
	to := min(from+1+r.IntN(8), len(b))
	switch r.IntN(8) {
	case 0:
		return slices.Delete(b, from, to)
	case 1:
		return slices.Insert(b, r.IntN(len(b)+1), b[from:to]...)
	case 2:
		return slices.Insert(b, from, byte(r.Uint32()))
	case 3:
		b[from] ^= 1 << r.IntN(8)
	case 4:
		extremes := [...]string{"\x00\x00\x00\x00", "\x7f\xff\xff\xff", "\x80\x00\x00\x00", "\xff\xff\xff\xff\x0f"}
		copy(b[from:to], extremes[r.IntN(len(extremes))])
	default:
		b[from] ^= byte(1 + r.IntN(255))
	}
	return b
}
