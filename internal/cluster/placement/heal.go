package placement

import (
	"cmp"
	"fmt"
	"slices"
)

// A heal fills no disk to HealLimitPercent, and is cancelled if one reaches HealCancelPercent. Both are below DiskLimitPercent, at which
// the trash is emptied (Z11).
const (
	HealLimitPercent  = 75
	HealCancelPercent = 80
)

// Skip is a partition that a heal does not move.
type Skip struct {
	Topic     string
	Partition int32
	Reason    string // a clause that names neither the partition nor a node, so that equal ones can be counted
}

// The reasons of the planner itself.
const (
	skipSource = "it has no replica of known size to copy from"
	skipNodes  = "no other node can take it"
	skipRack   = "it would lose a rack"
)

var skipRoom = fmt.Sprintf("a disk would reach %d %%", HealLimitPercent)

// PlanHeal returns the moves that replace the replicas of a dead node, all in stage 0. It moves no other replica, not even to make room, and
// lists in Report.Skipped what cannot move safely (Z9 to Z11). The report is empty if the node is unknown.
func PlanHeal(c Cluster, node int32) ([]Move, Report) {
	s := newState(c, Heal)
	a := slices.IndexFunc(s.hosts, func(h host) bool { return h.ID == node })
	if a < 0 {
		return nil, Report{}
	}
	for i := range s.hosts {
		s.hosts[i].limit = s.hosts[i].Capacity/100*HealLimitPercent - 1
	}
	dead := &s.hosts[a]
	dead.Leaving = true
	report := s.newReport()
	s.begin(0)
	s.share = s.shares(int64(dead.Replicas), dead.Bytes)
	for _, i := range slices.Clone(dead.held) {
		p := &s.parts[i]
		if b, reason := s.healer(p, a); b != none {
			s.substitute(i, a, b)
		} else {
			report.Skipped = append(report.Skipped, Skip{p.Topic, p.Number, reason})
		}
	}
	slices.SortFunc(report.Skipped, func(a, b Skip) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	moves := s.moves(0)
	s.addTo(&report, moves)
	s.finish(&report)
	return moves, report
}

// healer returns the host that gets the replica of p from the dead host a, or none and the reason.
func (s *state) healer(p *part, a int) (best int, reason string) {
	switch {
	case p.Hold != "":
		return none, p.Hold
	case !p.movable():
		return none, skipSource
	}
	// The partition keeps its number of racks, both on all nodes and on those that are neither cordoned nor leaving.
	alone := func(h int) bool { return s.sharing(p, h, a) == 0 }
	aloneInUse := func(h int) bool {
		return s.hosts[h].Rack != "" && !slices.ContainsFunc(p.replicas, func(r int) bool {
			other := &s.hosts[r]
			return !other.Cordoned && !other.Leaving && other.rack == s.hosts[h].rack
		})
	}
	all, inUse := alone(a), aloneInUse(a)
	best, reason = none, skipNodes
	for b := range s.hosts {
		if !s.hosts[b].balanced() || p.has(b) {
			continue
		}
		if all && !alone(b) || inUse && !aloneInUse(b) {
			reason = skipRack
		} else if best == none || s.better(p, a, b, best) {
			best = b
		}
	}
	if best != none && !s.hosts[best].fits(p.size) {
		return none, skipRoom
	}
	return best, reason
}
