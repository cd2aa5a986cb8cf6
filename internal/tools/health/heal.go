package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Heals reports whether the operation rebuilds the replicas of a dead node.
func (o *Operation) Heals() bool { return o.Kind == string(metadata.OperationHeal) }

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
