package stopwatch

import (
	"testing"
	"time"
)

type recorder struct {
	testing.TB
	failed, logged bool
}

func (r *recorder) Errorf(string, ...any) { r.failed = true }
func (r *recorder) Logf(string, ...any)   { r.logged = true }

func TestLimitFailsOnlyWhenSpeedIsChecked(t *testing.T) {
	for _, c := range []struct {
		speed string
		took  time.Duration
		fails bool
	}{{"1", time.Second + 1, true}, {"1", time.Second, false}, {"", time.Hour, false}, {"0", time.Hour, false}} {
		t.Setenv("CHRONIK_SPEED", c.speed)
		r := &recorder{TB: t}
		Limit(r, "it", c.took, time.Second)
		if r.failed != c.fails || r.logged == c.fails {
			t.Errorf("CHRONIK_SPEED=%q, %v of 1s: failed %v, logged %v", c.speed, c.took, r.failed, r.logged)
		}
	}
}
