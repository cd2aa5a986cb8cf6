package copier

import (
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func (r *rig) expectLost(want int64) {
	r.Helper()
	if got := r.Status().Lost; got != want {
		r.Errorf("lost %d offsets, want %d", got, want)
	}
}

// X23.
func TestLossIsStoredBeforeItIsSkipped(t *testing.T) {
	r := newRig(t)
	r.cfg.CountsLosses, r.start = true, 2
	r.has(data(2, "a"))
	r.elect()
	r.SetStoredLoss(metadata.MirrorLoss{})
	r.expect("2a [2,3)", "")
	r.expectLost(0) // the source's start is older than the copy

	r.start = 5
	r.has(data(5, "b"))
	r.run()
	r.expect("2a [2,3)", "")
	r.expectLost(2)

	// The next leader does not count these offsets again, and need not wait for further ones while the finding is open.
	r.cfg.FirstCopy = false
	r.elect()
	r.SetStoredLoss(metadata.MirrorLoss{Offsets: 2, End: 5})
	r.start = 6
	r.has(data(6, "c"))
	r.expect("2a 6c [6,7)", "")
	r.expectLost(3)

	r.SetStoredLoss(metadata.MirrorLoss{Offsets: 3, Accepted: 3, End: 6})
	r.start = 8
	r.has(data(8, "d"))
	r.expect("2a 6c [6,7)", "")
	r.expectLost(4)
}

func TestLossOfATopicThatWasEmpty(t *testing.T) {
	for counts, want := range map[bool]int64{true: 4, false: 0} {
		r := newRig(t)
		r.cfg.CountsLosses = counts
		r.elect()
		r.run()
		r.start = 4
		r.has(data(4, "a"))
		r.expect("4a [4,5)", "")
		r.expectLost(want)
	}
}
