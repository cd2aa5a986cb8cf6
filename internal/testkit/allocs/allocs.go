package allocs

import (
	"runtime/metrics"
	"testing"
)

// attempts is how often a function must exceed its bound. The runtime counts for the whole process, and counts small objects late.
const attempts = 5

// AtMost calls f, and fails the test if f allocates more than limit bytes. It may call f several times.
func AtMost(t testing.TB, limit int, f func()) {
	var used uint64
	for range attempts {
		before := allocated()
		f()
		if used = allocated() - before; used <= uint64(limit) {
			return
		}
	}
	t.Helper() // only now, because it walks the stack
	t.Errorf("allocated %d bytes, want at most %d", used, limit)
}

func allocated() uint64 {
	s := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}
