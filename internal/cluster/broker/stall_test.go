package broker

import (
	"testing"
	"time"
)

// Each of three slow voters needs some time from its claim to its first commit. A transfer makes the
// next one start again, so with a fixed limit below that time there would never be a controller.
func TestSlowLeadersGetEnoughTime(t *testing.T) {
	for _, c := range []struct {
		opening   time.Duration
		transfers int
	}{{4 * time.Second, 0}, {6 * time.Second, 1}, {30 * time.Second, 3}, {70 * time.Second, 4}} {
		var voters [3]stall
		now, term := time.Unix(1000, 0), uint64(1)
		observe := func(commit int64, leader int) (stuck bool) {
			now = now.Add(watchEvery)
			for i := range voters {
				stuck = voters[i].observe(now, commit, term, i == leader) || stuck
			}
			return stuck
		}
		observe(7, -1)
		term++
		transfers := 0
		for claimed := now; now.Sub(claimed) < c.opening && transfers < 100; {
			if observe(7, transfers%3) {
				transfers++
				term++
				claimed = now
			}
		}
		if transfers != c.transfers {
			t.Errorf("leaders need %v: %d transfers, want %d", c.opening, transfers, c.transfers)
		}
		observe(8, transfers%3)
		committed := now
		for !observe(8, transfers%3) {
		}
		if waited := now.Sub(committed); waited != stuckFor {
			t.Errorf("after a commit, a stuck leader hands over after %v, want %v", waited, stuckFor)
		}
	}
}

// A leader whose process was paused has had no chance to commit.
func TestPauseIsNoStall(t *testing.T) {
	w := &leaderWatch{}
	now := time.Unix(1000, 0)
	stuckAfter := func(d time.Duration) bool {
		now = now.Add(d)
		return w.stall.observe(w.running(now), 7, 1, true)
	}
	if stuckAfter(0) || stuckAfter(time.Minute) {
		t.Error("the pause counts as a stall")
	}
	stuck := false
	for range stuckFor / watchEvery {
		stuck = stuckAfter(watchEvery)
	}
	if !stuck {
		t.Error("a stall after the pause does not count")
	}
}
