package monitoring

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestMeasurementsOfManyGroupsAreReused(t *testing.T) {
	for groups, want := range map[int]int{1000: 10, 100_000: 3} {
		synctest.Test(t, func(t *testing.T) {
			var m lagMeter
			measured, result := 0, lags{groups: make([]groupLag, groups), complete: true}
			for range 10 {
				got := m.start(func() lags { measured++; return result }).wait()
				if len(got.groups) != groups {
					t.Fatalf("a scrape has %d of %d groups", len(got.groups), groups)
				}
				time.Sleep(3 * time.Second)
			}
			if measured != want {
				t.Errorf("%d groups were measured %d times, want %d", groups, measured, want)
			}
		})
	}
}
