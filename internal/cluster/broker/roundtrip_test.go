package broker

import (
	"testing"
	"time"
)

func TestWaitsGrowWithTheRoundTrip(t *testing.T) {
	const ms = time.Millisecond
	var r roundTrips
	now := time.Now()
	check := func(when string, want time.Duration) {
		t.Helper()
		if got := r.allow(50*ms, 4); got != want {
			t.Errorf("%s: %v, want %v", when, got, want)
		}
	}
	all := func(int32) bool { return true }
	if due := r.due([]int32{2, 3}, now, func(id int32) bool { return id == 2 }); len(due) != 1 || due[0] != 2 {
		t.Errorf("due %v, want the connected node", due)
	}
	if due := r.due([]int32{2, 3}, now, all); len(due) != 1 || due[0] != 3 {
		t.Errorf("due %v, want the node that has just connected", due)
	}
	check("without a measurement", 50*ms)
	r.add(2, ms)
	r.add(3, 30*ms)
	check("with a distant voter", 170*ms)
	r.add(3, 900*ms)
	check("after one late answer", 170*ms)
	for range 100 {
		r.add(3, 900*ms)
	}
	check("on a very slow network", longestWait)
	for range measurements/2 + 1 {
		r.add(3, 10*ms)
	}
	check("after it has recovered", 90*ms)
	r.due([]int32{2}, now, all)
	check("without the distant voter", 54*ms)
}
