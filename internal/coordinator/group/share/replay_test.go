package share

import (
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/uuid"
)

// TestEveryGapRecovers loads a history without each range of its records. The member must get all partitions again.
func TestEveryGapRecovers(t *testing.T) {
	_, history := started(t, 3)
	for to := range len(history.log) + 1 {
		for from := range to {
			h := &host{now: history.now.Add(time.Minute), partitions: 3}
			g := New("g", h)
			for _, r := range slices.Concat(history.log[:from], history.log[to:]) {
				if err := g.Replay(r.Key, r.Value); err != nil {
					t.Fatal(err)
				}
			}
			g.MissedRecords()
			g.Loaded()
			g.TopicsChanged()
			if beat(t, g, "m", JoinEpoch); h.task != nil {
				g.Finish(h.task, make([]state.Result, 3))
			}
			if r := beat(t, g, "m", JoinEpoch); len(r.Assignment[uuid.UUID{1}]) != 3 {
				t.Errorf("without records %d to %d: %+v", from, to-1, r)
			}
		}
	}
}
