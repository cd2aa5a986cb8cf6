package session

import (
	"slices"
	"time"
)

// This file decides what happens when half of the brokers or more are silent (H9). Either they have failed together, or this node is cut off
// from them. Only the voters can tell which.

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
			s.handOver(now, "half of the brokers or more are silent")
		}
		return
	}
	for _, id := range silent {
		if x := s.all[id]; x != nil && x.silent() {
			s.fenceSilent(now, x)
		}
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
