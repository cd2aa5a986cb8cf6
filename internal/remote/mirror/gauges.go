package mirror

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Gauges are the metrics of a mirror. A number that is unknown or does not apply is chronikapi.None.
type Gauges struct {
	Mirror string
	// Lag is that of all partitions that are being copied. BehindMs is the largest of those for which it is known, and Unknown counts the
	// others, so that one new or leaderless partition does not hide how far the rest is behind.
	Lag, BehindMs, Unknown int64
	Halted, Closing        int64 // partitions
	Reachable              int64 // 1 or 0
	// RoundAgeMs counts from the start of this controller's work if it has not completed a round.
	RoundAgeMs int64
	Grown      int64
}

// Gauges returns the metrics of all mirrors, and nothing unless this node is the controller.
func (d *Director) Gauges(ctx context.Context) (all []Gauges) {
	surveyor, watches, err := d.current()
	if err != nil || len(watches) == 0 {
		return nil
	}
	s, err := surveyor.take(ctx)
	if err != nil {
		return nil
	}
	for _, m := range s.image.Mirrors() {
		if w := watches[m.ID]; w != nil {
			all = append(all, w.gauges(s, m))
		}
	}
	return all
}

func (w *watch) gauges(s *survey, m *metadata.Mirror) Gauges {
	g := Gauges{Mirror: m.Name, BehindMs: none, Reachable: none, RoundAgeMs: none, Grown: none}
	seen := w.observed()
	var copied measure
	for t := range s.image.MirrorTopics(m.ID) {
		if grown := seen.grown(t); grown != none {
			g.Grown = sumKnown(max(g.Grown, 0), grown)
		}
		for n, p := range t.Partitions {
			g.Halted += int64(oneIf(p.Halt() != nil))
			g.Closing += int64(oneIf(t.Closes(int32(n))))
			if k := s.of(t, n); t.Copies(int32(n)) {
				one := measureOf(s.at, stateOf(s.at, t, p, &k), &k)
				copied.add(one)
				g.BehindMs = max(g.BehindMs, one.behindMs)
				g.Unknown += int64(oneIf(one.behindMs == none))
			}
		}
	}
	g.Lag = copied.progress().Lag
	if state := seen.source(); state != chronikapi.SourceUnknown {
		g.Reachable = int64(oneIf(state == chronikapi.SourceReachable))
	}
	if copied.partitions > 0 {
		g.RoundAgeMs = ageMs(s.at, latest(w.began, w.rounds.Status().Read))
	}
	return g
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
