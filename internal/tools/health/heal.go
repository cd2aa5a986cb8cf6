package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Heals reports whether the operation rebuilds the replicas of a dead node.
func (o *Operation) Heals() bool { return o.Kind == string(metadata.OperationHeal) }

// skippedPrefix begins the controller's text about the partitions that a heal leaves out.
const skippedPrefix = "partitions skipped"

// SkippedPartitions reports whether the operation is a heal that has ended without moving some partitions.
func (o *Operation) SkippedPartitions() bool {
	return o.Heals() && strings.HasPrefix(o.Detail, skippedPrefix)
}

// LeftItsMoves reports whether the operation is a heal that a removal or a new disk has ended. Its moves
// continue without it, so how much it has copied is not known.
func (o *Operation) LeftItsMoves() bool {
	return o.Heals() && o.State == "done" && o.Detail != "" && !o.SkippedPartitions()
}

// correctEarlierHeal corrects what controllers of earlier releases report of a heal. They send notes as
// obstacles, and have recorded as done a heal that was undone because its node returned.
func (o *Operation) correctEarlierHeal() {
	returned := fmt.Sprintf("node %d has returned", o.Node)
	if strings.HasPrefix(o.Blocked, skippedPrefix) || strings.HasPrefix(o.Blocked, returned) {
		o.Note = o.Blocked
		o.Blocked = ""
	}
	if o.State == "done" && o.Detail == returned {
		o.State = "cancelled"
	}
}

// operationAdvice returns what to do about an operation that is blocked or stalled. Cancelling a heal leaves
// the replicas of a dead node missing, so that is never offered without its consequences.
func (s *Status) operationAdvice(f *Finding) string {
	show := cli.Ctl("operation show", f.Operation).String()
	cancel := cli.Ctl("operation cancel", f.Operation).String()
	i := slices.IndexFunc(s.Operations, func(o Operation) bool { return o.ID == f.Operation })
	switch {
	case i < 0 || !s.Operations[i].Heals():
		return show + "\nto end it: " + cancel
	case f.Code == OperationBlocked: // the text of the finding names the node to bring back
		return show
	}
	return fmt.Sprintf("%s\nto give up healing, which undoes the unfinished moves and cordons node %d: %s",
		show, s.Operations[i].Node, cancel)
}

// healing returns the controller's decision on healing a node as a further clause, "" if it has reported none (Z6).
func (f *Facts) healing(id int32) string {
	if i := slices.IndexFunc(f.Healing, func(h chronikapi.Healing) bool { return h.NodeID == id }); i >= 0 {
		return "; " + f.Healing[i].Text()
	}
	return ""
}

// judgeHealed reports the nodes that are back after a heal, and are still cordoned or short of replicas: nothing moves back by itself (Z13).
func (s *Status) judgeHealed(f *Facts) {
	healed := map[int32]bool{}
	for i := range f.Operations {
		switch o := &f.Operations[i]; {
		case o.Heals():
			healed[o.Node] = !o.Running()
		case o.Kind == string(metadata.OperationRemoveNode):
			delete(healed, o.Node)
		case o.Kind == string(metadata.OperationRebalance) && (o.Running() || o.State == "done" && o.Detail == ""):
			maps.DeleteFunc(healed, func(id int32, _ bool) bool { return f.Nodes[id] == nil || !f.Nodes[id].Cordoned || !f.fewReplicas(id) })
		}
	}
	for _, id := range f.ids() {
		n := f.Nodes[id]
		if !healed[id] || !f.up(id) || !n.Cordoned && !f.fewReplicas(id) {
			continue
		}
		next := cli.Ctl("cluster rebalance").String()
		if n.Cordoned {
			next = cli.Ctl("cluster uncordon", id).String() + "\n" + next
		}
		s.add(Finding{Code: NodeHealed, Severity: Healthy, Nodes: []int32{id}, Next: next,
			Text: fmt.Sprintf("node %d is back after a heal, with %s: those that were rebuilt elsewhere stay there", id, Plural(n.Replicas, "replica"))})
	}
}

// fewReplicas reports whether a node has no replicas, or under half the mean of its rack. Racks and the sizes of disks explain smaller differences.
func (f *Facts) fewReplicas(id int32) bool {
	own, nodes, replicas := f.Nodes[id], 0, 0
	for _, n := range f.Nodes {
		if n.Rack == own.Rack {
			nodes, replicas = nodes+1, replicas+n.Replicas
		}
	}
	return own.Replicas == 0 && len(f.Partitions) > 0 || 2*own.Replicas*nodes < replicas
}
