package core

import (
	"errors"
	"fmt"
)

// ErrDiverged is returned when a follower's log contradicts its leader's below what was acknowledged. The
// node must stop: either log may be wrong, and continuing would destroy the evidence.
var ErrDiverged = errors.New("replica has diverged from its leader below what was acknowledged")

// FollowerLog is what a follower reads of its log.
type FollowerLog interface {
	Lineage
	// Verbatim returns the offset below which the log may have gaps.
	Verbatim() int64
}

// Follower is the state machine of a partition's follower. It decides what to accept from the leader.
// Like Leader, it is pure.
type Follower struct {
	self int32
	view *View
	log  FollowerLog
	// verified is the end up to which the log is known to match the leader's in this epoch; -1 before the
	// first push that fits.
	verified int64
	faulty   bool // the log is damaged
	// verifiedIn is the last leader epoch in which this process has verified the log.
	verifiedIn int32
	// compaction is the compaction state received in the leader's pushes.
	compaction compaction
}

// NewFollower returns the state of a follower that has not verified anything yet.
func NewFollower(self int32, v *View, log FollowerLog) *Follower {
	return &Follower{self: self, view: v, log: log, verified: -1}
}

// Follow applies a newer view. It reports whether the leader epoch changed: acks that were not sent are then
// void (R2).
func (f *Follower) Follow(v *View) (epochChanged bool) {
	epochChanged = v.LeaderEpoch != f.view.LeaderEpoch
	f.view = v
	if epochChanged {
		f.verified = -1
	}
	return epochChanged
}

// Push is the header of a leader's push for one partition. The batches follow it.
type Push struct {
	Leader      int32
	LeaderNonce uint64 // boot nonce of the sender
	LeaderEpoch int32
	// PrevEpoch is the epoch of the record before Base; -1 if it is not to be checked because Base is the
	// leader's log start.
	PrevEpoch     int32
	Base          int64
	HighWatermark int64
	LogStart      int64
	// Reset: no part of the follower's log is in the leader's log; the follower resets its log to Base.
	Reset bool
	// Producers is the leader's producer table (K6), which the cores do not read; nil if there is none.
	Producers []byte
	// Compacted: the push contains Points.
	Compacted bool
	Points    Points
}

// Check reports whether a push fits, and returns the refusal if not. Apply a push that fits batch by batch
// with Place, then call Verify. Check clears p.Reset if the reset would destroy records that were verified in
// this epoch. hw is the local high watermark.
func (f *Follower) Check(p *Push, hw int64) (fits bool, r Refusal, err error) {
	v := f.view
	m := v.Member(p.Leader)
	if v.Leader != p.Leader || v.LeaderEpoch != p.LeaderEpoch || v.Leader == f.self || m == nil || m.Nonce != p.LeaderNonce {
		return false, f.refuse(true), nil
	}
	if f.faulty {
		if p.Reset && !f.view.Counts(f.self) { // until then its intact records may be the last copy
			return true, Refusal{}, nil
		}
		return false, f.refuse(true), nil
	}
	end := f.log.End()
	if p.Reset && f.verified >= 0 && p.Base <= end {
		p.Reset = false // a repeated request: records received since the first one may be acknowledged
	}
	if p.Reset {
		return true, Refusal{}, f.checkReset(p, hw)
	}
	switch {
	case f.overruled(p):
		r = f.refuse(false)
		r.LastEpoch, r.End = -1, -1
		return false, r, nil
	case p.Base < f.log.Start():
		return false, f.below(p, hw), nil
	case p.Base > end:
		return false, f.refuse(false), nil
	case p.PrevEpoch < 0 || p.Base == f.log.Start():
		return true, Refusal{}, nil
	}
	have := epochBefore(f.log, p.Base)
	if have == p.PrevEpoch {
		return true, Refusal{}, nil
	}
	r = f.refuse(false)
	r.LastEpoch, r.End = have, p.Base
	if have > p.PrevEpoch { // the leader never had these records: only lower epochs may match
		found, foundEnd := f.log.EpochEnd(p.PrevEpoch)
		r.LastEpoch, r.End = found, max(min(foundEnd, p.Base), f.log.Start())
	}
	return false, r, nil
}

// overruled reports whether an unclean election has discarded records of this log. The log must then be reset
// before anything is acknowledged: the high watermark of those records is void, and segments can only be
// removed as a whole. An election may even move a partition back to before the local log start.
func (f *Follower) overruled(p *Push) bool {
	end := f.log.End()
	if f.verified >= 0 || f.view.Counts(f.self) || f.view.UncleanEpoch <= epochBefore(f.log, end) {
		return false
	}
	return p.Base < end || p.Base < f.log.Start() || f.compactedForOtherHistory(p)
}

// compactedForOtherHistory reports whether compaction may have made this log differ from the
// leader's, although their leader epochs agree (K7). The log ends before the last unclean election.
//
// A log that was copied from a compacted one has lost values because of later records, and has
// committed or dropped transactions because of later markers. The election may have lost both. No
// log records how far these dependencies reach, so any gaps count, in this log or in the leader's.
// The copy that replaces this log looks the same, so only verifiedIn lets that one continue.
func (f *Follower) compactedForOtherHistory(p *Push) bool {
	if f.verifiedIn >= f.view.UncleanEpoch {
		return false
	}
	ownGaps := f.log.Verbatim() > f.log.Start()
	leaderGaps := p.Points.Verbatim > p.LogStart && f.log.End() > f.log.Start()
	return ownGaps || leaderGaps
}

// below refuses a push from below the log's start. While nothing above the start is known to be committed,
// all remaining records may be of epochs that ended below the start in the leader's log. Reporting their last
// epoch would then cause the same push again, forever. The exception is a push below the leader's own log
// start: that is only the head of the batch that contains the log start, and the leader does not know this
// log yet.
func (f *Follower) below(p *Push, hw int64) Refusal {
	r := f.refuse(false)
	if start := f.log.Start(); hw <= start && p.Base >= p.LogStart {
		r.LastEpoch, r.End = p.LeaderEpoch, start
	}
	return r
}

// refuse returns a refusal that describes the local log.
func (f *Follower) refuse(notReady bool) Refusal {
	end := f.log.End()
	return Refusal{NotReady: notReady, Faulty: f.faulty, LastEpoch: epochBefore(f.log, end), End: end, LogEnd: end}
}

// Ready describes the local log to the leader in the view.
func (f *Follower) Ready() Refusal { return f.refuse(false) }

// checkReset returns ErrDiverged if resetting the local log would lose records that are known to be
// acknowledged. Membership in the view's ISR proves nothing about records above the local high watermark: in
// a newer view, the leader may have continued without this node and deleted what both had.
func (f *Follower) checkReset(p *Push, hw int64) error {
	end := f.log.End()
	if min(hw, end) <= p.Base || !f.view.Counts(f.self) || f.view.UncleanEpoch > epochBefore(f.log, end) {
		return nil
	}
	return fmt.Errorf("leader %d in epoch %d requests a reset to offset %d, but this in-sync log ends at %d with high watermark %d: %w",
		p.Leader, p.LeaderEpoch, p.Base, end, hw, ErrDiverged)
}

// Placement is what to do with a batch of a push.
type Placement uint8

// Placements of a batch.
const (
	PlaceAppend   Placement = iota + 1 // it continues the log
	PlaceSkip                          // the log has it already
	PlaceTruncate                      // the log has records of another epoch there: truncate to the batch's base, then append
	PlaceUnclean                       // the same below the local high watermark, after an unclean election
)

// Place returns what to do with the batch of an epoch at offset base, in a push that fits. hw is the local
// high watermark.
func (f *Follower) Place(base int64, epoch int32, hw int64) (Placement, error) {
	if base == f.log.End() {
		return PlaceAppend, nil
	}
	have, ok := f.log.EpochAt(base)
	switch {
	case ok && have == epoch:
		return PlaceSkip, nil
	case !ok:
		return 0, fmt.Errorf("batch at %d is outside the local log (%d to %d): %w", base, f.log.Start(), f.log.End(), ErrDiverged)
	case base < f.verified:
		return 0, fmt.Errorf("record %d has epoch %d locally but %d on the leader, although the log was verified in epoch %d up to %d: %w",
			base, have, epoch, f.view.LeaderEpoch, f.verified, ErrDiverged)
	case base >= hw:
		return PlaceTruncate, nil
	case f.view.UncleanEpoch > have:
		return PlaceUnclean, nil
	}
	return 0, fmt.Errorf("record %d has epoch %d locally but %d on the leader, below the high watermark %d: %w",
		base, have, epoch, hw, ErrDiverged)
}

// Verify records that the log up to end matches the leader's, and returns the high watermark that the
// follower may adopt.
func (f *Follower) Verify(p *Push, end int64) (hw int64) {
	f.verifiedIn = f.view.LeaderEpoch
	f.verified = max(min(f.verified, f.log.End()), end) // the log may have been reset, and be shorter
	return min(p.HighWatermark, f.verified)
}

// Verified returns the end up to which the log is known to match the leader's; -1 if nothing is verified.
func (f *Follower) Verified() int64 { return f.verified }

// VerifiedIn returns the last leader epoch in which this process has verified the log, or 0.
func (f *Follower) VerifiedIn() int32 { return f.verifiedIn }
