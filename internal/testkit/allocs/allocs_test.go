package allocs

import "testing"

type recorder struct {
	testing.TB
	failed bool
}

func (r *recorder) Errorf(string, ...any) { r.failed = true }

func TestAtMost(t *testing.T) {
	var kept []byte
	for size, want := range map[int]bool{1 << 10: false, 2 << 20: true} {
		r := &recorder{TB: t}
		AtMost(r, 1<<20, func() { kept = make([]byte, size) })
		if r.failed != want {
			t.Errorf("%d bytes: failed is %v", len(kept), r.failed)
		}
	}
}
