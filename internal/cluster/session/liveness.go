package session

import (
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
)

// Liveness returns what the controller needs to decide whether a leader may yield (H6); nothing if this node does not lead. A call makes
// idle voters probe their disks for a while, so that a later one knows whether their commits are fast (H8).
func (s *Sessions) Liveness() controller.Liveness {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.leads {
		return controller.Liveness{}
	}
	return s.core.liveness(s.now(), s.started)
}

// liveness is Sessions.Liveness. zero is the time at which the owner's clock began.
func (s *sessions) liveness(now time.Duration, zero time.Time) controller.Liveness {
	s.yieldAt = now
	l := controller.Liveness{Heartbeats: make(map[int32]time.Time, len(s.all)), FastCommits: s.majorityIsFast(now)}
	for id, x := range s.all {
		if x.got != 0 && x.cause == "" { // a stalled broker is about to be fenced
			l.Heartbeats[id] = zero.Add(x.got)
		}
	}
	return l
}
