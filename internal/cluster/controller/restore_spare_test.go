package controller

import "testing"

func TestWhatADiskSparesForARestore(t *testing.T) {
	for used, want := range map[int64]int64{5000: 2500, 7000: 500, 7500: 125, 8000: 100, 8490: 10, 9000: 50, 10000: 0} {
		if got := (&Usage{Capacity: 10000, Used: used}).spareBytes(); got != want {
			t.Errorf("with %d bytes used: %d, want %d", used, got, want)
		}
	}
}
