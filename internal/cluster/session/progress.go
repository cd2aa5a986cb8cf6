package session

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// This file decides when a broker that sends heartbeats is stalled: its disk hangs (H4), or its metadata does not advance (H5). Both are
// measured against a majority of the voters, so that nothing moves while all nodes are equally slow (H8).

const (
	// StalledAfter is how long a commit may take, and how long a broker's metadata may be behind without moving.
	StalledAfter = 5 * time.Second
	// UnansweredAfter is the time without a response after which a broker's heartbeats say so.
	UnansweredAfter = HeartbeatEvery + lateBy
	// stepAsideAfter is how long a commit of the controller may take. Its successor needs time to be elected before it can fence it.
	stepAsideAfter = 3500 * time.Millisecond

	doubtAfter = 2 * time.Second // a stall of this length makes the voters probe their disks
	fastCommit = time.Second     // slower commits show that a voter's own disk is in trouble
	recentFor  = 3 * time.Second // for how long a commit describes the disk
	probeAfter = time.Second     // a log is idle after this time without a commit
)

// Commits describes the commits of one log; see wal.Pace.
type Commits struct {
	PendingMs int64 `json:"pendingMs,omitempty"` // the age of the unfinished commit
	TookMs    int64 `json:"tookMs,omitempty"`    // the duration of the last finished one
	AgoMs     int64 `json:"agoMs,omitempty"`     // the time since that one ended
}

// Stale reports whether a log must write a commit when the controller asks for a probe.
func (c Commits) Stale() bool {
	return c.PendingMs == 0 && (ms(c.AgoMs) >= probeAfter || ms(c.TookMs) >= StalledAfter)
}

func ms(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// progress is what a broker's heartbeats show of its progress.
type progress struct {
	commit   time.Duration // the longest of its unfinished and last commits
	hung     time.Duration // the same without the pauses of its process
	measured time.Duration // when each of its logs had last finished a commit; 0 if it reports none
	slowAt   time.Duration // when it last had a slow commit
	behind   bool          // at the last heartbeat, a majority of the voters had applied more
	answered bool          // at the last heartbeat, it was receiving the responses
	stuck    time.Duration // for how long it has been behind or unanswered, without moving

	cause    string        // why it is stalled; empty if it is not
	began    time.Duration // when it last became stalled
	withheld time.Duration // since when it gets no confirmations, because it is about to be fenced; 0 if it gets them
	probation
}

// noteProgress records what a heartbeat shows. x.got is still the time of the previous one.
func (s *sessions) noteProgress(now time.Duration, x *session, h *Heartbeat) {
	if x.got == 0 {
		x.adopt(now, &h.Verdict)
	}
	passed := min(now-x.got, HeartbeatEvery+lateBy) // in a longer gap, one of the two processes may have been paused
	x.noteCommits(now, h)
	x.answered = !h.Unanswered
	// A broker that gets no responses stops leading, so it must be replaced even if the metadata does not change.
	deaf := h.Unanswered && s.majorityIsAnswered(now)
	if (x.behind || deaf) && h.Applied <= x.applied {
		x.stuck += passed
	} else {
		x.stuck = 0
	}
	x.applied = max(x.applied, h.Applied)
	x.behind = x.applied < s.appliedByMajority()

	was := x.cause
	switch {
	case x.hung >= StalledAfter:
		x.cause = chronikapi.TroubleDiskHangs
	case x.stuck >= StalledAfter:
		x.cause = chronikapi.TroubleNoMetadata
	default:
		x.cause = ""
	}
	if was == "" && x.cause != "" && x.excluded == "" {
		x.began = now - max(x.hung, x.stuck)
	}
	x.noteHealth(now, passed, s.well(x))
}

func (x *session) noteCommits(now time.Duration, h *Heartbeat) {
	x.commit, x.measured = 0, 0
	for i, c := range h.Commits {
		pending, took, ended := ms(c.PendingMs), ms(c.TookMs), now-ms(c.AgoMs)
		x.commit = max(x.commit, pending, took)
		if i == 0 || ended < x.measured {
			x.measured = ended
		}
		switch {
		case pending >= fastCommit:
			x.slowAt = now
		case took >= fastCommit:
			x.slowAt = max(x.slowAt, ended)
		}
	}
	x.hung = max(0, x.commit-ms(h.PausedMs))
}

// ofVoters returns a value for each voter in ascending order, 0 for those without a session, and the size of a majority.
func (s *sessions) ofVoters(value func(x *session) int64) (values []int64, majority int) {
	for _, v := range s.im.Voters() {
		if x := s.all[v.NodeID]; x != nil {
			values = append(values, value(x))
		} else {
			values = append(values, 0)
		}
	}
	if len(values) == 0 {
		values = []int64{0}
	}
	slices.Sort(values)
	return values, len(values)/2 + 1
}

// appliedByMajority returns the metadata offset that a majority of the voters has applied. The commit would not do: a large change keeps all
// nodes behind it for seconds.
func (s *sessions) appliedByMajority() int64 {
	offsets, majority := s.ofVoters(func(x *session) int64 { return x.applied })
	return offsets[len(offsets)-majority]
}

// commitOfMajority returns the time within which the commits of a majority of the voters finish, as far as they have reported it.
func (s *sessions) commitOfMajority() time.Duration {
	times, majority := s.ofVoters(func(x *session) int64 { return int64(x.commit) })
	return time.Duration(times[majority-1])
}

// majorityIsFast reports whether a majority of the voters has recent commits, and has had only fast ones for as long as a stall takes (H8).
func (s *sessions) majorityIsFast(now time.Duration) bool {
	fast := 0
	for _, v := range s.im.Voters() {
		if x := s.all[v.NodeID]; x != nil && now-x.measured <= recentFor && now-x.slowAt >= StalledAfter {
			fast++
		}
	}
	return fast > len(s.im.Voters())/2
}

// majorityIsAnswered reports whether a majority of the voters receives the responses of this controller. If not, the controller may be at fault.
func (s *sessions) majorityIsAnswered(now time.Duration) bool {
	answered := 0
	for _, v := range s.im.Voters() {
		if x := s.all[v.NodeID]; x != nil && x.answered && now-x.got <= recentFor {
			answered++
		}
	}
	return answered > len(s.im.Voters())/2
}

// wantsProbe reports whether a broker's idle logs must write a commit: to show that its disk no longer hangs, or that the disks of the voters
// are fast. A voter that is known to be slow is spared.
func (s *sessions) wantsProbe(now time.Duration, x *session) bool {
	voter := slices.ContainsFunc(s.im.Voters(), func(v metadata.Voter) bool { return v.NodeID == x.id })
	return x.commit >= StalledAfter || s.doubts && voter && now-x.slowAt >= doubtAfter
}

// actsOnStalls reports whether all brokers report their progress, and stop leading when a heartbeat response reports their fence.
func (s *sessions) actsOnStalls() bool {
	return s.im.Cluster().MetadataVersion >= metadata.ProgressVersion
}

// checkProgress fences stalled brokers. They may hold a confirmation (R18), so they first get none for LeastSilence. The controller cannot fence
// its own broker, and leaves that to its successor.
func (s *sessions) checkProgress(now time.Duration) {
	s.doubts = s.yieldAt != 0 && now-s.yieldAt < doubtAfter
	if !s.actsOnStalls() {
		return
	}
	fast := s.majorityIsFast(now)
	for b := range s.im.Brokers() {
		x := s.all[b.ID]
		if x == nil {
			continue
		}
		matters := (!x.fenced || x.joining || x.id == s.self) && now-x.got <= silenceMost
		s.doubts = s.doubts || matters && max(x.hung, x.stuck) >= doubtAfter
		early := x.id == s.self && x.hung >= stepAsideAfter
		switch {
		case !matters || !fast || x.cause == "" && !early:
			x.withheld = 0
		case now-x.got > HeartbeatEvery+lateBy: // it may have recovered since
		case x.id == s.self:
			s.handOver(now, Verdict{Cause: cmp.Or(x.cause, chronikapi.TroubleDiskHangs), Controller: s.self}.Reason())
		case x.withheld == 0:
			x.withheld = now
		case now-x.withheld >= LeastSilence && s.fence(now, x, s.verdict(now, x).Reason()):
			x.exclude()
		}
	}
}
