package fetcher

import (
	"runtime"
	"runtime/metrics"
	"testing"
)

// collections returns how many collections it causes to drop that many responses.
func collections(responses, bytes int) uint64 {
	runtime.GC() // of earlier tests' garbage
	forced := []metrics.Sample{{Name: "/gc/cycles/forced:gc-cycles"}}
	metrics.Read(forced)
	before := forced[0].Value.Uint64()
	var g garbage
	for range responses {
		g.add(bytes)
	}
	metrics.Read(forced)
	return forced[0].Value.Uint64() - before
}

func TestResponsesAreCollectedWhileThatIsCheap(t *testing.T) {
	if n := collections(11, collectEvery/4); n != 2 {
		t.Errorf("%d collections with a small heap, want 2", n)
	}
	pointers := make([]*int, cheapScanBytes/4+1)
	if n := collections(11, collectEvery/4); n != 0 {
		t.Errorf("%d collections with a large heap, want none", n)
	}
	runtime.KeepAlive(pointers)
}
