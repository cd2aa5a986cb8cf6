package controller

import (
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// spread chooses voters so that no rack has more of them than necessary (Z1). It has the nodes that keep their votes: a dead or leaving
// voter is about to be replaced, and does not count for its rack.
type spread struct{ racks placement.Racks }

func spreadOf(nodes []candidate) spread {
	racks := placement.Racks{}
	for _, n := range nodes {
		if !n.dead && !n.leaving {
			racks[n.member.NodeID] = n.rack
		}
	}
	return spread{racks}
}

// crowding ranks a node as one of the voters; see placement.Racks.Crowding.
func (s spread) crowding(v metadata.Voter, voters []metadata.Voter) int {
	return s.racks.Crowding(v.NodeID, slices.DeleteFunc(nodeIDs(voters), func(id int32) bool { _, counts := s.racks[id]; return !counts }))
}

// promoted returns the first of the observers whose rack has the fewest voters. There must be an observer.
func (s spread) promoted(voters, observers []metadata.Voter) metadata.Voter {
	return slices.MinFunc(observers, func(a, b metadata.Voter) int { return s.crowding(a, voters) - s.crowding(b, voters) })
}

// demoted returns the index of the last voter, other than self, whose rack has the most voters.
func (s spread) demoted(self metadata.Voter, voters []metadata.Voter) int {
	worst := -1
	for i, v := range voters {
		if v != self && (worst < 0 || s.crowding(v, voters) >= s.crowding(voters[worst], voters)) {
			worst = i
		}
	}
	return worst
}

// improves reports whether the voters are spread better after an observer is promoted and the surplus voter is demoted. Each such swap lowers
// the number of voters that share a rack or have none, so swaps end.
func (s spread) improves(self metadata.Voter, voters []metadata.Voter, observer metadata.Voter) bool {
	both := append(slices.Clone(voters), observer)
	i := s.demoted(self, both)
	goes := both[i]
	return s.crowding(observer, slices.Delete(both, i, i+1)) < s.crowding(goes, voters)
}
