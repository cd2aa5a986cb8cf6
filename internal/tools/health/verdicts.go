package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// This file reports what earlier checks have found, or may have found, apart from damage.

// judgeDifferences reports the partitions whose replicas have different committed records. Both nodes
// of a difference report it.
func (s *Status) judgeDifferences(f *Facts) {
	nodes := map[int32]bool{}
	partitions := map[string]bool{}
	var names []string
	var first *chronikapi.DifferingReplica
	for _, id := range f.ids() {
		info := f.Nodes[id].Info
		if info == nil {
			continue
		}
		for i, d := range info.Differing {
			nodes[id] = true
			nodes[d.NodeID] = true
			name := PartitionName(d.Topic, d.Partition)
			if d.Topic == hiddenName || partitions[name] {
				continue
			}
			partitions[name] = true
			names = append(names, fmt.Sprintf("%s (within offsets %d to %d, on nodes %d and %d)", name, d.From, d.To-1, id, d.NodeID))
			if first == nil {
				first = &info.Differing[i]
			}
		}
	}
	if len(nodes) == 0 {
		return
	}
	finding := Finding{
		Code:     ReplicasDiffer,
		Severity: Degraded,
		Nodes:    slices.Sorted(maps.Keys(nodes)),
		Text:     "replicas have different committed records in topics that this user may not describe",
		Next:     "repeat the command as a user who may describe all topics",
	}
	if first != nil {
		selector := fmt.Sprintf("%s:%d", first.Topic, first.Partition)
		finding.Text = "replicas have different committed records: " + some(names)
		finding.Next = cli.Ctl("partition verify", first.Topic).String() + "   (compares all replicas)\n" +
			"copy the data directories for a bug report, then keep only the correct replicas: " +
			cli.Ctl("partition move", selector).With("--replicas", "NODES").String()
	}
	s.add(finding)
}

// judgeUnchecked reports the nodes that have not yet read again what was damaged before their start.
func (s *Status) judgeUnchecked(f *Facts) {
	for _, id := range f.ids() {
		if info := f.Nodes[id].Info; info != nil && info.DamageUnchecked {
			s.add(Finding{
				Code:     NotChecked,
				Severity: Unknown,
				Nodes:    []int32{id},
				Text:     fmt.Sprintf("node %d had damaged records before its start, and has not checked them again yet", id),
				Next:     fmt.Sprintf("chronikctl status --watch   (if it lasts, check the disk and the open file limit of node %d)", id),
			})
		}
	}
}

// spareChecked checks that the replicas which would take over are not in doubt.
func (s *Status) spareChecked(c *StopCheck) {
	for _, f := range s.Findings {
		switch {
		case f.Code == NotChecked && !f.Store && len(f.Nodes) > 0 && f.Nodes[0] != c.Node:
			c.add(false, "%s", f.Text)
		case f.Code == ReplicasDiffer && slices.Contains(f.Nodes, c.Node):
			c.add(true, "%s", f.Text)
		}
	}
}

// uncheckedBackups is a note while the controller looks for damage in the store.
func (s *Store) uncheckedBackups() Finding {
	if !s.Backups.Unchecked {
		return Finding{}
	}
	return Finding{
		Code: NotChecked,
		Text: "the controller has not checked the newest backup yet, so it may be damaged",
		Next: "wait, or run: chronikctl backup verify",
	}
}
