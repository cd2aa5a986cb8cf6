package consumer

import (
	"slices"
	"testing"
)

// TestEveryGapRecovers loads a history without each range of its records. Every partition must get exactly one owner again.
func TestEveryGapRecovers(t *testing.T) {
	history := newRig(t)
	for _, id := range []string{"x", "y", "z"} {
		history.join(id, "a", "b")
		history.settle()
	}
	history.must(beating("x", LeaveEpoch, nil))
	history.settle()
	for to := range len(history.log) + 1 {
		for from := range to {
			r := newRig(t)
			r.log = slices.Concat(history.log[:from], history.log[to:])
			for _, record := range r.log {
				wantErr(t, "replay", r.g.Replay(record.Key, record.Value), nil)
			}
			r.g.MissedRecords()
			r.g.Loaded()
			r.join("y", "a", "b")
			r.settle()
			held := 0
			for _, m := range r.g.Describe().Members {
				held += size(m.Assignment)
			}
			if held != 6 || len(r.g.owners) != 6 {
				t.Fatalf("without records %d to %d, %d partitions have owners: %+v", from, to-1, len(r.g.owners), r.g.Describe())
			}
			r.checkReplay()
		}
	}
}
