package broker

import (
	"testing"
	"testing/synctest"
	"time"
)

// The next heartbeat in the queue must not wait for slow voters again. The age of an answer counts from its question (R18).
func TestSlowVotersAreAskedOnceForAllHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for follows, want := range map[bool]time.Duration{false: 0, true: backedWithin} {
			var b backing
			questions := 0
			ask := func() bool {
				questions++
				time.Sleep(backedWithin)
				return follows
			}
			b.age(ask)
			if got := b.age(ask); got != want || questions != 1 {
				t.Errorf("follows %t: age %v after %d questions, want %v after one", follows, got, questions, want)
			}
			time.Sleep(backedAgain)
			if b.age(ask); questions != 2 {
				t.Errorf("follows %t: %d questions, want a second one", follows, questions)
			}
		}
	})
}
