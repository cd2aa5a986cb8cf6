package holders

import (
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// Range is the offsets from From to To, excluding To.
type Range struct{ From, To int64 }

// Prospect says what becomes of some damaged offsets. Higher is better.
type Prospect uint8

// The prospects of damaged offsets.
const (
	Lost       Prospect = iota // the leader cannot get them; an operator may be able to
	Unanswered                 // a replica or the store has to answer first
	Soon                       // a holder will end the damage without an operator
	Repairable                 // a holder supplies them now
)

// Part is a part of the damage with one best holder.
type Part struct {
	Range
	Prospect Prospect
	// Holding is the index of that holder's entry, or -1 if the part is lost.
	Holding int
}

// Answer is the decision about some damage.
type Answer struct {
	Parts    []Part // in the order of their offsets
	holdings []chronikapi.Holding
}

// Decide divides sorted, disjoint ranges among their holders. Of equally good ones the first is chosen.
func Decide(damage []Range, holdings []chronikapi.Holding) Answer {
	a := Answer{holdings: holdings}
	for _, r := range damage {
		for from := r.From; from < r.To; {
			p := a.partAt(Range{from, r.To})
			last := len(a.Parts) - 1
			if last >= 0 && a.Parts[last].To == p.From && a.Parts[last].Holding == p.Holding {
				a.Parts[last].To = p.To
			} else {
				a.Parts = append(a.Parts, p)
			}
			from = p.To
		}
	}
	return a
}

// partAt returns the beginning of a range, up to where the next holding begins or ends.
func (a Answer) partAt(r Range) Part {
	p := Part{Range: r, Holding: -1}
	for i, h := range a.holdings {
		switch {
		case h.From > r.From:
			p.To = min(p.To, h.From)
		case h.To > r.From:
			p.To = min(p.To, h.To)
			if prospect := prospectOf(h); prospect > p.Prospect {
				p.Prospect = prospect
				p.Holding = i
			}
		}
	}
	return p
}

func prospectOf(h chronikapi.Holding) Prospect {
	expected := h.Holder == chronikapi.HolderReplica || h.Holder == chronikapi.HolderStore
	switch {
	case h.State == chronikapi.HoldingSupplies:
		return Repairable
	case h.State == chronikapi.HoldingSoon:
		return Soon
	case h.State == chronikapi.HoldingUnknown && expected:
		return Unanswered
	}
	return Lost
}

// HolderOf returns the best holder of a part that is not lost.
func (a Answer) HolderOf(p Part) chronikapi.Holding { return a.holdings[p.Holding] }

// Any reports whether some part has a prospect.
func (a Answer) Any(prospect Prospect) bool {
	return slices.ContainsFunc(a.Parts, func(p Part) bool { return p.Prospect == prospect })
}

// Repairable reports whether all parts are supplied now.
func (a Answer) Repairable() bool { return !a.Any(Lost) && !a.Any(Unanswered) && !a.Any(Soon) }

// MayDiscard reports whether an operator may give up the lost parts: there are some, and all others are
// supplied now.
func (a Answer) MayDiscard() bool { return a.Any(Lost) && !a.Any(Unanswered) && !a.Any(Soon) }

// Remedy returns the next step, as a value of chronikapi.Holders.Remedy.
func (a Answer) Remedy() string {
	switch {
	case a.Any(Unanswered):
		return chronikapi.RemedyAnswer
	case !a.MayDiscard():
		return chronikapi.RemedyRepair
	case slices.ContainsFunc(a.Parts, func(p Part) bool { return p.Prospect == Lost && !a.recopies(p.Range) }):
		return chronikapi.RemedyDiscard
	}
	return chronikapi.RemedyRecopy
}

// recopies reports whether a recopy of the topic brings back all of a range.
func (a Answer) recopies(r Range) bool {
	return slices.ContainsFunc(a.holdings, func(h chronikapi.Holding) bool {
		return h.Recopy && h.State == chronikapi.HoldingHas && h.From <= r.From && r.To <= h.To
	})
}

// Report returns the answer for the tools. It lists every holder of a lost part, and only the best
// holder of the others.
func (a Answer) Report() chronikapi.Holders {
	report := chronikapi.Holders{Remedy: a.Remedy()}
	for _, prospect := range []Prospect{Unanswered, Lost, Soon, Repairable} { // the limit cuts the last ones
		for _, p := range a.Parts {
			if p.Prospect != prospect {
				continue
			}
			for i, h := range a.holdings {
				h.From, h.To = max(h.From, p.From), min(h.To, p.To)
				listed := h.From < h.To && (i == p.Holding || prospect == Lost)
				if listed && len(report.Holdings) < chronikapi.MaxHoldings {
					report.Holdings = append(report.Holdings, h)
				}
			}
		}
	}
	return report
}
