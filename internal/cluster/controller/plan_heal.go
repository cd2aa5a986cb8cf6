package controller

import (
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// planHeal plans the moves that replace the replicas of a dead node (Z9 to Z11). Those in the trash stay, and are not reported as skipped.
func planHeal(im *metadata.Image, d *disks, node int32) ([]placement.Move, placement.Report) {
	in := planInput(im, d, false)
	for i := range in.Partitions {
		if p := &in.Partitions[i]; slices.Contains(p.Replicas, node) {
			t := im.Topic(p.Topic)
			p.Hold = healObstacle(im, t, t.Partition(p.Number), node)
		}
	}
	moves, report := placement.PlanHeal(in, node)
	report.Skipped = slices.DeleteFunc(report.Skipped, func(s placement.Skip) bool { return metadata.IsTrashName(s.Topic) })
	return moves, report
}

// healObstacle returns why the state of a partition forbids replacing its replica on a dead node, or "" (Z10).
func healObstacle(im *metadata.Image, t *metadata.Topic, p *metadata.Partition, node int32) string {
	switch {
	case t.InTrash():
		return "it is in the trash"
	case p.Reassigning():
		return "it is being reassigned"
	case p.Leader == metadata.NoLeader:
		return "it has no leader"
	case len(p.ISR) < im.MinISR(t.Name, len(p.Replicas)):
		return "it is below min.insync.replicas"
	case p.InISR(node) || slices.Contains(p.ELR, node):
		return "the node may have its latest records"
	}
	return ""
}

// mayHeal reports whether a move that planHeal made on an earlier image still obeys Z10.
func mayHeal(im *metadata.Image, t *metadata.Topic, p *metadata.Partition, node int32, to []int32) bool {
	unused := func(id int32) bool {
		n := im.Node(id)
		return id != node && (n == nil || n.Cordoned || n.Leaving)
	}
	inUse := func(ids []int32) []int32 { return slices.DeleteFunc(slices.Clone(ids), unused) }
	racks := placement.RacksOf(im)
	return healObstacle(im, t, p, node) == "" && !slices.ContainsFunc(to, func(id int32) bool { return !p.HasReplica(id) && unused(id) }) &&
		racks.Count(to) >= racks.Count(p.Replicas) && racks.Count(inUse(to)) >= racks.Count(inUse(p.Replicas))
}
