package partition

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func (w window) decode() (all []producerBatch) {
	for len(w) > 0 {
		var b producerBatch
		b, w = w.next()
		all = append(all, b)
	}
	return all
}

// A window keeps the last five batches below the high watermark and those above it, at most 64.
func TestWindowMatchesAList(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var w window
	var want []producerBatch
	var offset, hw int64
	for step := range 5000 {
		offset += 1 + rng.Int64N(1<<rng.IntN(40))
		if lag := []int{1, 8, 200}[step/500%3]; rng.IntN(lag) == 0 {
			hw = offset + rng.Int64N(2)
		}
		b := producerBatch{lastOffset: offset, timestampMs: []int64{-1, testTime, math.MinInt64}[step%3], lastSeq: rng.Int32() >> rng.IntN(31),
			delta: rng.Int32N(300), epoch: int16(rng.Uint32())}
		w, want = w.push(&b, hw), append(want, b)
		for len(want) > maxRetained || len(want) > duplicateWindow && want[duplicateWindow].lastOffset < hw {
			want = want[1:]
		}
		if got := w.decode(); !slices.Equal(got, want) || w.count() != len(want) {
			t.Fatalf("step %d: %d batches %v, expected %v", step, w.count(), got, want)
		}
		at := rng.IntN(len(want))
		if below, rest := w.split(want[at].lastOffset); !slices.Equal(below.decode(), want[:at]) || !slices.Equal(rest.decode(), want[at:]) {
			t.Fatalf("step %d: wrong split at batch %d", step, at)
		}
	}
}
