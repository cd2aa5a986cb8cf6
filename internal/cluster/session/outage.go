package session

import (
	"slices"
	"time"
)

// This file decides what happens when several brokers are silent (H9). Either they have failed together, or this node is cut off
// from them. Only the voters can tell which.

// needsVoters reports whether too many of the live brokers are overdue to fence them without asking the voters. Two are enough where leaders
// can yield (H6): if this node is cut off from both, fencing them would leave the partitions that it leads without a follower.
func (s *sessions) needsVoters(overdue, live int) bool {
	return 2*overdue >= live || overdue >= 2 && s.actsOnStalls()
}

// askVoters asks the voters about the silent brokers, once one of them has been silent for the longest session timeout.
func (s *sessions) askVoters(now time.Duration, silent []*session) {
	if now-s.askedAt < handOverEvery || !slices.ContainsFunc(silent, func(x *session) bool { return now-x.heard > silenceMost }) {
		return
	}
	d := decision{kind: decideAsk, broker: s.self}
	for _, x := range silent {
		d.silent = append(d.silent, x.id)
	}
	slices.Sort(d.silent)
	s.askedAt, s.out = now, append(s.out, d)
}

// votersAnswered fences the brokers that are silent to a majority, if a majority follows this node. Otherwise, or if there are none, another
// node may do better. Brokers that were heard from in the meantime may hold a confirmation, and are spared.
func (s *sessions) votersAnswered(now time.Duration, followed bool, silent []int32) {
	if !followed || len(silent) == 0 {
		if s.anySilent() {
			s.handOver(now, "several brokers are silent")
		}
		return
	}
	for _, id := range silent {
		if x := s.all[id]; x != nil && x.silent() {
			s.fenceSilent(now, x)
		}
	}
	if s.fencedAt == now { // others that failed at the same time reach their timeouts within one heartbeat: ask again then
		s.askedAt = now - handOverEvery + HeartbeatEvery
	}
}

// silent reports whether a broker in service has been silent for too long at the last two ticks, and since.
func (x *session) silent() bool { return !x.fenced && x.ticks >= 2 }

func (s *sessions) anySilent() bool {
	for _, x := range s.all {
		if x.silent() {
			return true
		}
	}
	return false
}
