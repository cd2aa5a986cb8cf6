package controller

import (
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// A repair or a rebalance does what it can for the topics in the trash, and does not wait for the rest: users can neither see those topics
// nor cancel their reassignments (B10).

// planMoves plans the moves for a goal. Only the removal of a node fails because of the trash, which may have its only copy there.
func planMoves(im *metadata.Image, d *disks, goal placement.Goal) ([]placement.Move, placement.Report) {
	in := planInput(im, d, goal == placement.Restore)
	moves, report := placement.Plan(in, goal)
	if report.Unmet != nil && goal != placement.Vacate && im.TrashSize().Topics > 0 {
		in.Partitions = slices.DeleteFunc(in.Partitions, func(p placement.Partition) bool { return metadata.IsTrashName(p.Topic) })
		_, others := placement.Plan(in, goal)
		report.Unmet = others.Unmet
	}
	return moves, report
}

// stuckInTrash reports whether a partition is in the trash and cannot get all of the given replicas in sync now.
func stuckInTrash(im *metadata.Image, t *metadata.Topic, p *metadata.Partition, replicas ...int32) bool {
	return t.InTrash() && (p.Leader == metadata.NoLeader || slices.ContainsFunc(replicas, func(id int32) bool { return !im.InService(id) }))
}
