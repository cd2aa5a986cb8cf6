package core

// This file contains what a replica decides about a partition with a head. The S rules are in internal/remote/tier/README.md.

// Stored is what a partition's head says about its log. The zero value stands for no head.
type Stored struct {
	Tiered   bool
	LogStart int64
	// End is the stored end E, and EndEpoch the leader epoch of the offset E-1, or -1 if that is unknown.
	End      int64
	EndEpoch int32
	// Spanning is the number of transactions that span End (S4).
	Spanning int32
}

// Conflicts reports whether the log of a new leader differs from what is stored (S11). A tiered log is then reset to Resume, and any other
// is uploaded again.
func (s Stored) Conflicts(log Lineage) bool { return log.End() < s.Resume() || s.contradicts(log) }

// Resume returns the offset at which a tiered log continues after a conflict.
func (s Stored) Resume() int64 { return max(s.End, s.LogStart) }

// contradicts reports whether the log contains the offset E-1 with another epoch. Having deleted it is no conflict.
func (s Stored) contradicts(log Lineage) bool {
	epoch, ok := log.EpochAt(s.End - 1)
	return ok && s.EndEpoch >= 0 && epoch != s.EndEpoch
}

// MayLackMarkers reports whether a new leader has to look for the markers of the transactions that span E (S11). They were committed
// when the head was, so only an unclean election since then loses them. It stays true for later leaders, which may lack the markers that
// this one appends, until more is stored. A mirror gets the markers from its source, unless it is cut over before that.
func (s Stored) MayLackMarkers(v *View, phase MirrorPhase, log Lineage) bool {
	if !s.Tiered || s.Spanning == 0 || phase != Writable {
		return false
	}
	cutOver := v.Mirror != nil && v.Mirror.CutOver != nil && v.Mirror.CutOver.Epoch > s.EndEpoch
	return log.End() <= s.End || v.UncleanEpoch > s.EndEpoch || v.UncleanEpoch > 0 && cutOver
}

// Discards reports whether the follower of a tiered log empties it before it accepts anything in this leader epoch. p is from its leader.
//
// A leader that was reset, or has moved its local start, cannot find where the logs diverge. So the follower compares its log with the head
// itself. If it has nothing that can be compared with the leader's log, its records are about to be deleted anyway, but its open
// transactions would stay, and may be from a history that has no markers for them.
func (f *Follower) Discards(p *Push, s Stored) bool {
	if !s.Tiered || f.verified >= 0 || f.faulty {
		return false
	}
	unverifiable := !p.Reset && 0 < p.Base && p.Base <= p.LogStart && p.Base <= f.log.End()
	return s.contradicts(f.log) || unverifiable && !f.view.Counts(f.self)
}
