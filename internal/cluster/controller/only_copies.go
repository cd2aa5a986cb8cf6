package controller

import (
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// checkLoss refuses to give up the disk of a node unless the operator has accepted the loss of each only copy on it. accepted may be nil.
func checkLoss(im *metadata.Image, n *metadata.Node, accepted func(metadata.OnlyCopy) bool) error {
	if metadata.IsLostDisk(n.DiskID) {
		return nil // unsafe-recover has given it up
	}
	lost := im.OnlyCopies(n.ID)
	if accepted != nil {
		lost = slices.DeleteFunc(lost, accepted)
	}
	if len(lost) == 0 {
		return nil
	}
	return refuse(ErrPlanRefused, "The disk of node %d has the only copy of partitions whose loss was not accepted (%d). Is it mounted? "+
		"To list them, repeat the command with a chronikctl that is as new as the cluster.", n.ID, len(lost))
}
