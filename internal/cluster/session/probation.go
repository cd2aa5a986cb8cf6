package session

import (
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// This file decides when a fenced broker is well enough to return (H8).

const (
	probationLeast = 10 * time.Second
	probationMost  = 5 * time.Minute
	// slowerBy is how much longer than those of a majority a broker's commits must take to keep it out of service.
	slowerBy = 4
)

// probation delays the return of a broker that was fenced because it was stalled. It belongs to the session, so a restart clears it.
type probation struct {
	excluded string        // the cause for which it was fenced; empty once it is in service again
	length   time.Duration // how long it must be well; kept for forgiveAfter, to be doubled at a relapse
	wellFor  time.Duration
	returned time.Duration // when it was last put into service

	needed   bool            // a partition needs it, according to neededIn
	neededIn *metadata.Image // nil unless it is excluded
}

// exclude starts the probation of a broker that is being fenced. A fence that is proposed again is no relapse.
func (x *session) exclude() {
	if x.excluded == "" {
		x.length = min(max(2*x.length, probationLeast), probationMost)
	}
	x.excluded, x.wellFor = x.cause, 0
}

// adopt continues from what an earlier controller knew.
func (x *session) adopt(now time.Duration, v *Verdict) {
	x.length, x.returned = min(max(ms(v.ProbationMs), 0), probationMost), now
	x.slowAt = now - StalledAfter + min(ms(v.SlowForMs), StalledAfter)
	if x.fenced && v.Excluded && x.length > 0 {
		x.excluded, x.began = v.Cause, now-ms(v.ForMs)
	}
}

// fencingChanged records that the broker was fenced or put into service.
func (x *session) fencingChanged(now time.Duration) {
	x.withheld = 0
	if !x.fenced {
		x.probation = probation{length: x.length, returned: now}
	}
}

// noteHealth counts the time for which a broker has been well.
func (x *session) noteHealth(now, passed time.Duration, well bool) {
	switch {
	case x.excluded == "":
		if now-x.returned >= forgiveAfter {
			x.length = 0
		}
	case !well:
		x.wellFor = 0
		if x.cause != "" {
			x.excluded = x.cause
		}
	case x.fenced:
		x.wellFor += passed
	case x.fencing == 0 && !x.waits(now): // the proposal to fence it has failed
		x.fencingChanged(now)
	}
}

// well reports whether a broker's commits finish and its metadata is current. Commits that are no slower than those of the voters count as
// finishing, however long they take.
func (s *sessions) well(x *session) bool {
	hangs := x.commit >= StalledAfter && x.commit > slowerBy*s.commitOfMajority()
	return !hangs && x.stuck < doubtAfter && x.applied >= x.fencedIn
}

// mayReturn reports whether a fenced broker whose heartbeats are in time may be put into service.
func (s *sessions) mayReturn(x *session) bool {
	return !s.actsOnStalls() || s.well(x) && s.returnsIn(x) == 0
}

// returnsIn returns the rest of a broker's probation. There is none while a partition needs the broker.
func (s *sessions) returnsIn(x *session) time.Duration {
	if x.excluded == "" || x.wellFor >= x.length {
		return 0
	}
	if x.neededIn != s.im {
		x.needed, x.neededIn = needed(s.im, x.id), s.im
	}
	if x.needed {
		return 0
	}
	return x.length - x.wellFor
}

// needed reports whether the broker has a replica of a partition that has no leader, or too few in-sync replicas.
func needed(im *metadata.Image, id int32) bool {
	for t := range im.Topics() {
		for _, p := range t.Partitions {
			if p.HasReplica(id) && (p.Leader == metadata.NoLeader || len(p.ISR) < im.MinISR(t.Name, len(p.OriginalReplicas()))) {
				return true
			}
		}
	}
	return false
}
