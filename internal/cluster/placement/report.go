package placement

import (
	"fmt"
	"slices"
	"strings"
)

// Load is what a node holds.
type Load struct {
	Replicas int
	Leaders  int   // partitions that prefer the node as leader
	Bytes    int64 // of the replicas
}

// NodeReport compares a node before and after a plan. Before is the state in which all reassignments in progress have ended.
type NodeReport struct {
	ID            int32
	Before, After Load
	// Capacity and Peak are bytes of the disk: its size, and the most that can be in use while the plan runs. Capacity is 0 if unknown.
	Capacity, Peak int64
}

// PeakPercent returns the peak disk usage while the plan runs, rounded up, or 0 if its capacity is unknown.
func (n NodeReport) PeakPercent() int { return percent(n.Peak, n.Capacity) }

// Report describes the effect of a plan.
type Report struct {
	Nodes []NodeReport // in ascending order of their ids
	// Replicas is the number of replicas to copy, and Copy their size in bytes.
	Replicas int
	Copy     int64
	// LeastCopy is the minimum number of bytes that any plan must copy to reach the same bytes per node.
	LeastCopy int64
	// SharedRacks is the number of partitions whose replicas are in fewer racks than they could be.
	SharedRacks int
	// OnCordoned is the number of new replicas on cordoned nodes.
	OnCordoned int
	// Unmet is what the plan cannot do, or nil.
	Unmet *Refusal
	// Overfull are the disks that a rebalance leaves above DiskLimitPercent. It does not wait for them.
	Overfull []FullDisk
	// Skipped are the partitions that a heal leaves on its node, sorted.
	Skipped []Skip
}

// Shortfall describes Unmet and Overfull, or returns "" if there is neither.
func (r *Report) Shortfall() string {
	var causes, disks []string
	if r.Unmet != nil {
		causes = append(causes, r.Unmet.Error())
	}
	for _, f := range r.Overfull {
		disks = append(disks, fmt.Sprintf("node %d (%d %%)", f.Node, f.Percent))
	}
	if len(disks) > 0 {
		causes = append(causes, fmt.Sprintf("%s above %d %%: %s; no further replica can move without losing a rack or filling another disk; "+
			"free space, or add a node", count(len(disks), "disk stays", "disks stay"), DiskLimitPercent, list(disks, 5)))
	}
	return strings.Join(causes, "; ")
}

// Fullest returns the node whose disk gets the fullest while the plan runs. It returns false if no capacity is known.
func (r *Report) Fullest() (NodeReport, bool) {
	var fullest NodeReport
	for _, n := range r.Nodes {
		if n.Capacity > 0 && (fullest.Capacity == 0 || float64(n.Peak)/float64(n.Capacity) > float64(fullest.Peak)/float64(fullest.Capacity)) {
			fullest = n
		}
	}
	return fullest, fullest.Capacity > 0
}

func (s *state) newReport() Report {
	r := Report{Nodes: make([]NodeReport, s.known)}
	for i := range r.Nodes {
		h := &s.hosts[i]
		r.Nodes[i] = NodeReport{ID: h.ID, Before: h.Load, Capacity: h.Capacity, Peak: h.disk}
	}
	return r
}

// addTo adds the moves of the current stage to the report. It must be called before the next stage begins.
func (s *state) addTo(r *Report, moves []Move) {
	for i := range r.Nodes {
		r.Nodes[i].Peak = max(r.Nodes[i].Peak, s.hosts[i].disk+s.hosts[i].arriving)
	}
	for _, m := range moves {
		r.Copy += m.Remaining
	}
	for i := range s.parts {
		p := &s.parts[i]
		for _, h := range p.replicas {
			if !slices.Contains(p.before, h) {
				r.Replicas++
				if s.hosts[h].Cordoned {
					r.OnCordoned++
				}
			}
		}
	}
}

func (s *state) finish(r *Report) {
	for i := range r.Nodes {
		n := &r.Nodes[i]
		n.After = s.hosts[i].Load
		r.LeastCopy += max(0, n.After.Bytes-n.Before.Bytes)
		if h := &s.hosts[i]; s.goal == Rebalance && h.open() && h.ahead() > 0 {
			r.Overfull = append(r.Overfull, FullDisk{h.ID, percent(h.limit+h.ahead(), h.Capacity)})
		}
	}
	racks := map[int]bool{}
	for i := range s.hosts {
		if !s.hosts[i].Leaving && s.hosts[i].Rack != "" {
			racks[s.hosts[i].rack] = true
		}
	}
	for i := range s.parts {
		p := &s.parts[i]
		used := 0 // racks
		for j, h := range p.replicas {
			if s.hosts[h].Rack != "" && !slices.ContainsFunc(p.replicas[:j], func(g int) bool { return s.hosts[g].rack == s.hosts[h].rack }) {
				used++
			}
		}
		if len(p.replicas) > 1 && used < min(len(p.replicas), len(racks)) {
			r.SharedRacks++
		}
	}
}

// percent returns the share of a whole in percent, rounded up, or 0 if the whole is unknown.
func percent(part, whole int64) int {
	if whole <= 0 {
		return 0
	}
	return int((part/whole)*100 + ((part%whole)*100+whole-1)/whole)
}
