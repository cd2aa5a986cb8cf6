package fetcher

import (
	"runtime"
	"runtime/metrics"
	"sync/atomic"
)

const (
	// collectEvery is how many bytes of responses may become garbage between two collections.
	collectEvery = 16 << 20
	// cheapScanBytes is the most heap with pointers for which a collection takes only milliseconds.
	cheapScanBytes = 32 << 20
)

// garbage frees used responses early. The client library allocates a buffer for each one, and the runtime lets garbage grow to a multiple of
// the live heap, which includes the responses in flight. On a small node that is several times Options.MemoryBytes. A node with a large heap
// has that much garbage anyway, and is left to the runtime.
type garbage struct {
	bytes atomic.Int64 // since the last collection
}

// add counts a response that nothing refers to any more, and collects if that is due.
func (g *garbage) add(bytes int) {
	if n := g.bytes.Add(int64(bytes)); n < collectEvery || !g.bytes.CompareAndSwap(n, 0) {
		return
	}
	scanned := []metrics.Sample{{Name: "/gc/scan/heap:bytes"}}
	if metrics.Read(scanned); scanned[0].Value.Uint64() <= cheapScanBytes {
		runtime.GC()
	}
}
