package core

import "slices"

// This file decides what becomes of a damaged range of a leader that cannot resign: which replica supplies it (F8), and whether an
// operator may discard it (F9).

// Range is the offsets from From to To, excluding To.
type Range struct{ From, To int64 }

func (r Range) overlaps(o Range) bool { return r.From < o.To && o.From < r.To }

// EpochStart is the first offset of a leader epoch in a log.
type EpochStart struct {
	Epoch int32
	Start int64
}

// Copy describes the log of one replica.
type Copy struct {
	Node          int32
	LeaderEpoch   int32 // in the replica's view
	Start, End    int64
	HighWatermark int64
	Stable        int64 // the last stable offset
	// Clean must be read before, and Verbatim after, the batches that go with this description. Neither is below Start.
	Clean, Verbatim int64
	Goal            int64 // the clean point that a leader pushes; a follower compacts up to there, or not at all
	Compacts        bool  // the topic's policy includes compact
	Epochs          []EpochStart
	// Damaged are the ranges whose batches or aborted transactions the replica cannot read.
	Damaged []Range
	// Faulty: it waits to be rebuilt, even if it has no damaged range.
	Faulty bool
	// VerifiedIn is Follower.VerifiedIn; 0 for a leader, and for a release that does not report it.
	VerifiedIn int32
}

// epochAt returns the leader epoch of the record at an offset, or -1.
func (c *Copy) epochAt(offset int64) int32 {
	for _, e := range slices.Backward(c.Epochs) {
		if e.Start <= offset && c.Start <= offset && offset < c.End {
			return e.Epoch
		}
	}
	return -1
}

// agrees reports whether two logs have the same history below end. One record with the same offset and epoch proves that (R10).
func (c *Copy) agrees(o *Copy, end int64) bool {
	epoch := c.epochAt(end - 1)
	return epoch >= 0 && epoch == o.epochAt(end-1)
}

// Prospect says whether a damaged range can be repaired. Higher is better.
type Prospect uint8

// Prospects of a range.
const (
	Lost       Prospect = iota // every replica has answered, and none qualifies
	Unanswered                 // a replica has not answered in this leader epoch
	Later                      // a replica qualifies once it has caught up and compacted its log
	Repairable                 // a replica qualifies now
)

// Piece is a part of a damaged range with one prospect.
type Piece struct {
	Range
	Prospect Prospect
	// Node is the replica that the prospect refers to; the leader for Lost.
	Node int32
	// Verbatim is the lowest verbatim point that the leader may have when it stores the donor's batches, or the gap.
	Verbatim int64
	// Settle: the leader may have neither marker nor index entry for the transactions of these batches. It drops those that the donor
	// lists as aborted, and clears the transactional flag of the others (K2).
	Settle bool
}

// PlanRepair divides a damaged range of the leader's log own into pieces, in the order of their offsets. answers are from the other
// replicas. Offsets below the log start need no piece. Batches that are fetched later must be judged again, with their own Copy.
func PlanRepair(v *View, own *Copy, answers []Copy, damaged Range) []Piece {
	edges := []int64{damaged.To, own.Clean, own.Verbatim}
	for _, c := range append([]Copy{*own}, answers...) {
		edges = append(edges, c.Start, c.End, c.Stable)
		for _, r := range c.Damaged {
			edges = append(edges, r.From, r.To)
		}
		for _, e := range c.Epochs {
			edges = append(edges, e.Start)
		}
	}
	slices.Sort(edges)
	var pieces []Piece
	from := max(damaged.From, own.Start)
	for _, to := range edges {
		if to <= from || to > damaged.To {
			continue
		}
		p := bestPiece(v, own, answers, Range{from, to})
		if n := len(pieces) - 1; n >= 0 && pieces[n].Prospect == p.Prospect && pieces[n].Node == p.Node && pieces[n].Settle == p.Settle {
			pieces[n].To, pieces[n].Verbatim = to, max(pieces[n].Verbatim, p.Verbatim)
		} else {
			pieces = append(pieces, p)
		}
		from = to
	}
	return pieces
}

// bestPiece returns the best prospect of a range within which no replica's state changes.
func bestPiece(v *View, own *Copy, answers []Copy, r Range) Piece {
	offers := []Piece{{Range: r, Prospect: Lost, Node: own.Node, Verbatim: r.To}}
	for _, m := range v.Members {
		i := slices.IndexFunc(answers, func(c Copy) bool { return c.Node == m.ID && c.LeaderEpoch == v.LeaderEpoch })
		switch {
		case m.ID == own.Node:
		case i < 0:
			offers = append(offers, Piece{Range: r, Prospect: Unanswered, Node: m.ID})
		default:
			offers = append(offers, offer(v, own, &answers[i], r))
		}
	}
	return slices.MaxFunc(offers, func(a, b Piece) int { return int(a.Prospect) - int(b.Prospect) })
}

// offer returns the prospect of a range with one donor.
func offer(v *View, own, donor *Copy, r Range) Piece {
	p := Piece{Range: r, Node: donor.Node, Settle: r.From < own.Verbatim}
	if slices.ContainsFunc(donor.Damaged, r.overlaps) || !own.agrees(donor, r.To) {
		return p
	}
	if r.From < donor.Verbatim {
		p.Verbatim = donor.Verbatim
	}
	if (p.Settle || p.Verbatim > 0) && !sameOutcomes(v, donor) {
		return p
	}
	// The leader's cleaner never again looks up the keys below its clean point, so an older value would outlive its tombstone.
	dirty := r.From < own.Clean && donor.Clean < own.Clean
	undecided := p.Settle && donor.Stable < r.To
	switch {
	case !dirty && !undecided:
		p.Prospect = Repairable
	case donor.Faulty || len(donor.Damaged) > 0 || dirty && !own.Compacts: // it neither copies nor compacts
	case !undecided && donor.Stable >= max(own.Clean, own.Goal) || !slices.ContainsFunc(own.Damaged, Range{donor.End, own.End}.overlaps):
		p.Prospect = Later
	}
	return p
}

// sameOutcomes reports whether a donor and its leader drop and keep batches because of the same
// later records and markers. That is only certain if the donor has followed a leader since the last
// unclean election (K7).
func sameOutcomes(v *View, donor *Copy) bool {
	return max(donor.VerifiedIn, donor.epochAt(donor.End-1)) >= v.UncleanEpoch
}

// MayDiscard reports whether an operator may give up the Lost ones of the pieces: there are some, and all others can be repaired now.
func MayDiscard(pieces []Piece) bool {
	lost := false
	for _, p := range pieces {
		if p.Prospect != Lost && p.Prospect != Repairable {
			return false
		}
		lost = lost || p.Prospect == Lost
	}
	return lost
}

// Outcome is how a transaction that reaches into a discarded range has ended.
type Outcome uint8

// Outcomes of a transaction.
const (
	OutcomeOpen      Outcome = iota // its marker is still to be committed
	OutcomeCommitted                // no index of aborted transactions has it
	OutcomeAborted                  // an index has it
	OutcomeUnknown                  // counts as aborted
)

// OutcomeOf returns the outcome of a transaction that has batches, but no marker, before a discarded range. open: the producer table
// shows that it has no marker below the high watermark. listed: an index of aborted transactions has it. allLists: every index that
// could have it was readable.
func OutcomeOf(open, listed, allLists bool) Outcome {
	switch {
	case open:
		return OutcomeOpen
	case listed:
		return OutcomeAborted
	case allLists:
		return OutcomeCommitted
	}
	return OutcomeUnknown
}
