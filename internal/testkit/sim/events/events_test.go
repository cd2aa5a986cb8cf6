package events

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestEventsLeaveByTimeAndThenByArrival(t *testing.T) {
	var q Queue[int64]
	var got, want []int64
	rng := rand.New(rand.NewPCG(1, 1))
	for i := range int64(500) {
		at := rng.Int64N(20)
		q.Add(at, func() { got = append(got, 1000*at+i) })
		if at <= 15 {
			want = append(want, 1000*at+i)
		}
	}
	for due, ok := q.Due(15); ok; due, ok = q.Due(15) {
		at, do := q.Pop()
		if do(); at != due {
			t.Fatalf("the event of time %d was due at %d", at, due)
		}
	}
	if slices.Sort(want); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
