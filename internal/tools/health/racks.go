package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/cluster/placement"
)

// Rack says whether the cluster, as it is now, can spare all nodes of a rack at once.
type Rack struct {
	Name  string  `json:"name"`
	Nodes []int32 `json:"nodes"`
	// MayFail is set if the metadata would keep a majority, and all partitions a leader and min.insync.replicas.
	MayFail bool `json:"mayFail"`
	// Unknown is set if nothing speaks against that, but something could not be checked.
	Unknown bool `json:"unknown,omitempty"`
	// Reasons say why MayFail is not set.
	Reasons []string `json:"reasons"`
}

// AnyRackMayFail reports whether the cluster has racks and can spare any one of them.
func (s *Status) AnyRackMayFail() bool {
	return len(s.Racks) > 0 && !slices.ContainsFunc(s.Racks, func(r Rack) bool { return !r.MayFail })
}

// RackLine says in one line which racks may fail. It is empty without racks, and has their names as the nodes report them.
func (s *Status) RackLine() string {
	if len(s.Racks) == 0 {
		return ""
	}
	var all, clauses []string
	for i, r := range s.Racks {
		all = append(all, r.Name)
		alike := func(o Rack) bool { return slices.Equal(o.Reasons, r.Reasons) }
		if r.MayFail || slices.ContainsFunc(s.Racks[:i], alike) {
			continue
		}
		var names []string
		for _, o := range s.Racks[i:] {
			if alike(o) {
				names = append(names, o.Name)
			}
		}
		format := "%s must not fail (%s)"
		if r.Unknown {
			format = "not checked for %s (%s)"
		}
		clauses = append(clauses, fmt.Sprintf(format, strings.Join(names, ", "), strings.Join(r.Reasons, ", ")))
	}
	if len(clauses) == 0 {
		clauses = []string{"any one may fail"}
	}
	return rackNames(all) + ": " + strings.Join(clauses, "; ")
}

func rackNames(names []string) string {
	if len(names) == 1 {
		return "rack " + names[0]
	}
	return "racks " + strings.Join(names, ", ")
}

// NodeRacks returns the racks of the nodes. It leaves out those for which it is not known whether they have one.
func (s *Status) NodeRacks() placement.Racks {
	racks := placement.Racks{}
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.RackKnown || n.Address != "" || n.Rack != "" {
			racks[n.ID] = n.Rack
		}
	}
	return racks
}

// judgeRacks decides for each rack whether it may fail (Z4). It needs all other findings.
func (s *Status) judgeRacks() {
	racks := s.NodeRacks()
	s.judgeMissingRacks(racks)
	names := racks.Names()
	more := slices.ContainsFunc(s.Nodes, func(n Node) bool { _, known := racks[n.ID]; return n.Unlisted && !known })
	if len(names) == 0 || len(names) == 1 && !more {
		return
	}
	partitions := s.AllPartitions()
	if len(names) > 1 {
		s.judgeVoterRacks(racks)
		s.judgeReplicaRacks(racks, partitions)
	}
	doubt := s.rackDoubt(racks, partitions)
	for _, name := range names {
		r := Rack{Name: name, Reasons: s.lackWithout(name, racks, partitions)}
		for i := range s.Nodes {
			if s.Nodes[i].Rack == name {
				r.Nodes = append(r.Nodes, s.Nodes[i].ID)
			}
		}
		if r.Unknown = len(r.Reasons) == 0 && doubt != ""; r.Unknown {
			r.Reasons = []string{doubt}
		}
		r.MayFail = len(r.Reasons) == 0
		s.Racks = append(s.Racks, r)
	}
}

// lackWithout returns what the cluster would lack if a rack failed now. Nodes whose rack is not known remain: rackDoubt names them.
func (s *Status) lackWithout(rack string, racks placement.Racks, partitions []Partition) []string {
	if s.State == Unavailable {
		return []string{"the cluster is already unavailable"}
	}
	reasons, voters, writes := []string{}, 0, map[int32]bool{}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		_, known := racks[n.ID]
		if known && racks.Without([]int32{n.ID}, rack) == 0 || s.Finding(NodeStalled, n.ID) != nil || s.Finding(NodeRefused, n.ID) != nil {
			continue
		}
		writes[n.ID] = !n.DiskFull
		if s.Quorum != nil && slices.Contains(s.Quorum.Voters, n.ID) && s.votes(n.ID) {
			voters++
		}
	}
	if q := s.Quorum; q != nil && len(q.Voters) > 0 && voters <= len(q.Voters)/2 {
		reasons = append(reasons, fmt.Sprintf("%d of %s would remain", voters, Plural(len(q.Voters), "voter")))
	}
	short := 0
	for i := range partitions {
		p, left := &partitions[i], 0
		for _, id := range p.Live {
			if writes[id] && !slices.Contains(p.Damaged, id) {
				left++
			}
		}
		if left < max(p.MinISR, 1) {
			short++
		}
	}
	if short > 0 {
		reasons = append(reasons, Plural(short, "partition")+" would lack in-sync replicas")
	}
	return reasons
}

// rackDoubt returns why no rack can be declared spare although the known voters and replicas suffice, "" if nothing is in doubt.
func (s *Status) rackDoubt(racks placement.Racks, partitions []Partition) string {
	switch {
	case s.Gap != nil:
		return "a part of the cluster could not be read"
	case s.Quorum == nil || len(s.Quorum.Voters) == 0:
		return "the voters are not known"
	case slices.ContainsFunc(partitions, func(p Partition) bool { return p.MinISR < 0 }):
		return "min.insync.replicas is not known"
	case s.has(LinkBroken):
		return "links between nodes are broken"
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		switch _, known := racks[n.ID]; {
		case n.State == Up && !known:
			return fmt.Sprintf("the rack of node %d is not known", n.ID)
		case n.Running, n.State == Up && n.Unlisted, n.State == Up && n.Info == nil && n.LatestVersion > 0:
			return fmt.Sprintf("node %d has not reported its disk", n.ID)
		}
	}
	return ""
}
