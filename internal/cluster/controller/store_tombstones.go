package controller

import (
	"cmp"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// purgeable returns at most maxPurge tombstones of topics that were deleted before a time. A tombstone stays while the store may have objects
// of its topic (S10), unless more than half of Limits.Tombstones would remain. A store that is down for months would otherwise end up
// preventing the deletion of topics. Those with the fewest stored bytes then go first, and no sweep deletes their objects.
func (tr *topicRules) purgeable(im *metadata.Image, beforeMs int64) []*metadata.Tombstone {
	var free, held []*metadata.Tombstone
	for t := range im.Tombstones() {
		switch {
		case t.DeletedMs >= beforeMs:
		case t.Stored:
			held = append(held, t)
		default:
			free = append(free, t)
		}
	}
	if over := im.TombstoneCount() - len(free) - tr.limits.Tombstones/2; over > 0 {
		slices.SortStableFunc(held, func(x, y *metadata.Tombstone) int {
			return cmp.Or(cmp.Compare(x.StoredBytes, y.StoredBytes), cmp.Compare(x.DeletedMs, y.DeletedMs))
		})
		free = append(free, held[:min(over, len(held))]...)
	}
	return free[:min(len(free), maxPurge)]
}

// warnOfOrphans logs the purged tombstones whose topics had records in the store.
func (c *Controller) warnOfOrphans(purged []*metadata.Tombstone) {
	for _, t := range purged {
		if t.StoredBytes > 0 {
			c.logger.Warn("too many deleted topics wait for a sweep: the objects of this one stay in the store", "topic", t.Name, "id", t.ID.String(), "bytes", t.StoredBytes)
		}
	}
}
