package broker

import "time"

// stall decides when a leader that commits nothing hands over.
//
// A new leader needs several round trips and syncs before its first commit. If all nodes are slow,
// none of them completes these within stuckFor, and each transfer makes the next one start again.
// So the time doubles with each leader in a row that has committed nothing.
type stall struct {
	commit int64     // the last observed commit offset
	term   uint64    // the term of the last observed claim
	claims int       // claims since the commit offset last changed
	since  time.Time // since when this node has waited for a commit
}

// observe records the commit offset and the term of the last claim, and reports whether this node
// is stuck. waits is set while this node is Raft's leader and has something to commit.
func (s *stall) observe(now time.Time, commit int64, term uint64, waits bool) bool {
	if term != s.term {
		s.term = term
		s.claims++
	}
	moved := commit != s.commit
	if moved {
		s.commit = commit
		s.claims = 0
	}
	if moved || !waits || s.since.IsZero() {
		s.since = now
	}
	return now.Sub(s.since) >= s.patience()
}

// patience returns how long the current leader may commit nothing.
func (s *stall) patience() time.Duration {
	patience := stuckFor
	for failed := s.claims - 1; failed > 0 && patience < stuckForMost; failed-- {
		patience *= 2
	}
	return patience
}
