package health

import (
	"cmp"
	"maps"
	"slices"
)

// Judge derives the status of a cluster from what was read from it.
func Judge(f *Facts) *Status {
	s := &Status{ClusterID: f.ClusterID, Controller: f.Controller, Quorum: f.Quorum, Findings: []Finding{}, HashOffset: -1, Tolerates: -1, minISR: f.MinISR}
	s.Counts.Topics, s.Counts.Partitions = f.Topics, len(f.Partitions)
	f.consultWitnesses()
	if f.Quorum != nil {
		for id, end := range f.VoterEnds {
			if n := f.Node(id); n.State == Missing && n.Address == "" && end >= 0 {
				n.State = Up // a voter that is not a broker, such as Kafka's separate controllers, is known by its log alone
			}
		}
		if f.Quorum.Leader >= 0 {
			s.Controller = f.Quorum.Leader
		}
	}
	partitions := s.assess(f)
	faults := f.findFaults()
	s.judgeNodes(f, faults)
	s.judgeFaults(f, faults)
	s.judgeDisks(f)
	s.judgeWALs(f)
	s.judgeBudgets(f)
	s.judgeTrash(f)
	s.judgeCertificates(f)
	s.judgeClocks(f)
	s.judgeHashes(f)
	s.judgeQuorum(f)
	partitions.report(s, f)
	s.judgeBehind(f)
	s.judgeRepaired(f)
	s.judgeDifferences(f)
	s.judgeUnchecked(f)
	s.judgeOperations(f)
	s.judgeHealed(f)
	s.judgeMoves(f)
	s.judgeTransactions(f)
	s.judgeMirrors(f)
	s.judgeStore(f)
	s.judgeUnlisted(f)
	s.judgeUpgrade(f)
	s.judgeView(f)
	s.judgeUnread(f)
	s.discountStalled()
	for _, id := range f.ids() {
		s.Nodes = append(s.Nodes, *f.Nodes[id])
	}
	slices.SortStableFunc(s.Findings, func(a, b Finding) int { return cmp.Compare(rank(a.Severity), rank(b.Severity)) })
	s.State = Healthy
	if len(s.Findings) > 0 {
		s.State = s.Findings[0].Severity
	}
	if s.State != Unavailable {
		s.judgeRedundancy(f)
	}
	s.judgeRacks()
	advise(s)
	return s
}

func rank(s State) int {
	switch s {
	case Unavailable:
		return 0
	case Degraded:
		return 1
	case Unknown:
		return 2
	}
	return 3
}

// tolerates lowers the number of failures that the cluster tolerates to n.
func (s *Status) tolerates(n int) {
	if n = max(n, 0); s.Tolerates < 0 || n < s.Tolerates {
		s.Tolerates = n
	}
}

// ids returns the ids of all nodes in order.
func (f *Facts) ids() []int32 { return slices.Sorted(maps.Keys(f.Nodes)) }
