package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/cluster/placement"
)

// These findings are about where voters and replicas are, not about which of them work now. So a restart causes none.

func (s *Status) judgeMissingRacks(racks placement.Racks) {
	if ids := racks.Missing(); len(ids) > 0 {
		s.add(Finding{Code: RackMissing, Severity: Healthy, Nodes: ids,
			Text: fmt.Sprintf("%s without a rack, unlike the others, and may be lost with any rack", nodesAre(ids)),
			Next: fmt.Sprintf("set broker.rack in the config file of %s and restart it, then: chronikctl cluster rebalance", nodeNames(ids[:1]))})
	}
}

// weakRacks returns those of the named racks without which fewer than need of the nodes remain. It returns none if the rack of one of the
// nodes is not known.
func weakRacks(racks placement.Racks, names []string, ids []int32, need int) (weak []string) {
	if slices.ContainsFunc(ids, func(id int32) bool { _, known := racks[id]; return !known }) {
		return nil
	}
	for _, name := range names {
		if racks.Without(ids, name) < need {
			weak = append(weak, name)
		}
	}
	return weak
}

// staying returns the racks of the nodes that are not being removed.
func (s *Status) staying(racks placement.Racks) placement.Racks {
	racks = maps.Clone(racks)
	for i := range s.Nodes {
		if s.Nodes[i].Leaving {
			delete(racks, s.Nodes[i].ID)
		}
	}
	return racks
}

func (s *Status) judgeVoterRacks(racks placement.Racks) {
	if s.Quorum == nil || len(s.Quorum.Voters) == 0 {
		return
	}
	voters := s.Quorum.Voters
	majority := len(voters)/2 + 1
	weak := weakRacks(racks, racks.Names(), voters, majority)
	if len(weak) == 0 {
		return
	}
	next := "votes move to other racks once all voters and an observer there answer: chronikctl status --watch"
	if s.staying(racks).BestWithout(len(voters)) < majority {
		next = fmt.Sprintf("add nodes until %d are outside each rack: chronikctl cluster add-node ID --kafka HOST:PORT --wal HOST:PORT --raft HOST:PORT", max(majority, 2))
	}
	s.add(Finding{Code: RackHoldsQuorum, Severity: Healthy, Next: next,
		Text: fmt.Sprintf("without rack %s, the voters (%s) have no majority, and no partition takes records", strings.Join(weak, " or "), nodeNames(voters))})
}

func (s *Status) judgeReplicaRacks(racks placement.Racks, partitions []Partition) {
	all, staying := racks.Names(), s.staying(racks)
	var held []partitionName
	best, weak := map[int]int{}, map[string]bool{}
	for i := range partitions {
		p := &partitions[i]
		replicas, need := p.Replicas, max(p.MinISR, 1)
		if len(p.Adding) > 0 {
			replicas = slices.DeleteFunc(slices.Clone(replicas), func(id int32) bool { return slices.Contains(p.Adding, id) })
		}
		if _, ok := best[len(replicas)]; !ok {
			best[len(replicas)] = staying.BestWithout(len(replicas))
		}
		if found := weakRacks(racks, all, replicas, need); len(found) > 0 && best[len(replicas)] >= need {
			held = append(held, partitionName{p.name(), p.Internal})
			for _, name := range found {
				weak[name] = true
			}
		}
	}
	if len(held) == 0 {
		return
	}
	next := "chronikctl cluster rebalance"
	if slices.ContainsFunc(s.Nodes, func(n Node) bool { return !n.Leaving && (n.Cordoned || n.State != Up) }) {
		next = "start or uncordon the nodes of the other racks, then: " + next
	}
	s.add(Finding{Code: RackHoldsPartitions, Severity: Healthy, Next: next,
		Text: fmt.Sprintf("%s too few replicas outside rack %s to take records without it: %s", have(len(held)),
			strings.Join(slices.Sorted(maps.Keys(weak)), " or "), some(names(held)))})
}

// Move is a planned change of the replicas of a partition.
type Move struct {
	Topic    string
	From, To []int32
	// MinISR is the topic's min.insync.replicas afterwards, 0 if it does not change.
	MinISR int
}

// RackWarning returns what to say about racks in a plan, or "". It counts the partitions that would no longer survive the loss of a rack, or
// still would not although they could.
func (s *Status) RackWarning(moves []Move) string {
	racks := s.NodeRacks()
	all, staying := racks.Names(), s.staying(racks)
	if len(all) < 2 {
		return ""
	}
	held, weak := 0, map[string]bool{}
	for _, m := range moves {
		before := s.minISR[m.Topic]
		need := max(1, min(cmp.Or(m.MinISR, before), len(m.To)))
		found := weakRacks(racks, all, m.To, need)
		if len(found) == 0 || len(weakRacks(racks, all, m.From, max(1, min(before, len(m.From))))) > 0 && staying.BestWithout(len(m.To)) < need {
			continue
		}
		held++
		for _, name := range found {
			weak[name] = true
		}
	}
	if held == 0 {
		return ""
	}
	return fmt.Sprintf("%s will have too few replicas outside rack %s to take records without it", Plural(held, "partition"),
		strings.Join(slices.Sorted(maps.Keys(weak)), " or "))
}

// JoinWarning returns what to say about racks when a node with the given rack is added, or "".
func (s *Status) JoinWarning(id int32, rack string) string {
	racks := s.NodeRacks()
	before := racks.Names()
	switch {
	case rack == "" && len(before) > 0:
		return fmt.Sprintf("node %d has no rack, unlike the others, and may be lost with any rack. Set broker.rack and restart it", id)
	case rack != "" && len(before) == 0 && len(racks) > 0:
		return fmt.Sprintf("node %d is in rack %s, but the other nodes have none", id, rack)
	case len(before) < 3:
		return ""
	case !slices.Contains(before, rack):
		return fmt.Sprintf("node %d opens a new rack, %s, beside %s. If it stands in one of those, correct broker.rack", id, rack, strings.Join(before, ", "))
	}
	racks = s.staying(racks)
	racks[id] = rack
	if len(racks) >= 5 && racks.BestWithout(5) < 3 { // the fifth node makes five voters
		return fmt.Sprintf("with node %d, one rack has a majority of the 5 voters. Add the next node to another rack than %s", id, rack)
	}
	return ""
}
