package controller

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// sparedShare divides a disk's room into the part that the smallest topics in the trash keep, however full the disk is (F11).
const sparedShare = 10

// shortage returns how many bytes the trash must free on a disk, and why. A disk is short of space above the
// limit of G9, and also below min_free_bytes, which a small disk reaches first.
func (u *Usage) shortage() (bytes int64, why string) {
	if over := u.Used - u.Capacity/100*placement.DiskLimitPercent; u.Capacity > 0 && over > 0 {
		bytes = over
		why = fmt.Sprintf("is more than %d %% full", placement.DiskLimitPercent)
	}
	if u.HasRoom && u.Room <= 0 {
		bytes = max(bytes, -u.Room, 1)
		why = cmp.Or(why, "has less than min_free_bytes free")
	}
	return bytes, why
}

// whyCrowded returns the shortage for which crowdedTrash may return a topic.
func (d *disks) whyCrowded(t *metadata.Topic) string {
	sizes := d.byBroker(t)
	for _, id := range slices.Sorted(maps.Keys(sizes)) {
		u := d.brokers[id]
		if bytes, why := u.shortage(); bytes > 0 && sizes[id] > 0 {
			return "a disk with its data " + why
		}
	}
	return ""
}

// crowdedTrash returns the topics that must be deleted permanently because a disk that holds one of their replicas is short of space,
// oldest first. Topics without data on such a disk would free nothing, so they stay. So do the smallest ones if spare is set.
func crowdedTrash(im *metadata.Image, d *disks, spare bool) []*metadata.Topic {
	excess := map[int32]int64{}
	for id, u := range d.brokers {
		if bytes, _ := u.shortage(); bytes > 0 {
			excess[id] = bytes
		}
	}
	if len(excess) == 0 {
		return nil
	}
	trash := oldestTrash(im)
	sizes := make(map[*metadata.Topic]map[int32]int64, len(trash))
	for _, t := range trash {
		sizes[t] = d.byBroker(t)
	}
	tooLarge := map[*metadata.Topic][]int32{} // the crowded disks that do not spare a topic
	for id := range excess {
		room := d.brokers[id].Room / sparedShare
		smallest := func(a, b *metadata.Topic) int {
			return cmp.Or(cmp.Compare(sizes[a][id], sizes[b][id]), byDeletion(b, a))
		}
		for _, t := range slices.SortedFunc(slices.Values(trash), smallest) {
			if room -= sizes[t][id]; sizes[t][id] > 0 && (room < 0 || !spare) {
				tooLarge[t] = append(tooLarge[t], id)
			}
		}
	}
	return slices.DeleteFunc(trash, func(t *metadata.Topic) bool {
		needed := slices.ContainsFunc(tooLarge[t], func(id int32) bool { return excess[id] > 0 })
		if needed {
			for id, bytes := range sizes[t] {
				excess[id] -= bytes
			}
		}
		return !needed
	})
}

// byBroker returns the known size of a topic on each broker that has a replica of it.
func (d *disks) byBroker(t *metadata.Topic) map[int32]int64 {
	sizes := map[int32]int64{}
	for n, p := range t.Partitions {
		for _, id := range p.Replicas {
			sizes[id] += max(0, d.replica(t.ID, int32(n), id))
		}
	}
	return sizes
}

// allSpare reports whether every broker would spare small topics if it became the controller.
func (d *disks) allSpare(im *metadata.Image) bool {
	for b := range im.Brokers() {
		if !d.brokers[b.ID].HasRoom && im.Cluster().MetadataVersion < metadata.LossVersion {
			return false
		}
	}
	return true
}

// ForecastTrash returns the topics that would not stay in the trash for the whole delay if some topics were deleted now, and another one
// restored, which may be zero. It runs the decisions that delete on a draft that is never proposed (F11).
func (c *Controller) ForecastTrash(ctx context.Context, deleting []chronikapi.TopicID, restoring uuid.UUID) ([]chronikapi.TrashRisk, error) {
	im := c.log.Image()
	d := &draft{base: im, next: im.Offset() + 1}
	if _, err := trashed(im, restoring); err == nil { // its name does not matter, and may not be free yet
		d.events = append(d.events, &metadata.TopicRestored{TopicID: restoring, Name: uuid.New().String()})
	}
	for _, ref := range deleting {
		if t := d.image().ClientTopicByID(ref.ID); t != nil && !t.Internal {
			if err := c.topics.discard(d, t); err != nil {
				return nil, err
			}
		}
	}
	risks := c.topics.trashRisks(im, d.image(), c.readDisks(ctx, im))
	return slices.SortedFunc(maps.Values(risks), func(a, b chronikapi.TrashRisk) int { return cmp.Compare(a.Name, b.Name) }), d.err
}

// trashRisks returns the topics that a change from before to after deletes permanently, at once or at the next look at the disks, and
// those that it puts in the trash on a disk whose usage is unknown.
func (tr *topicRules) trashRisks(before, after *metadata.Image, d *disks) map[uuid.UUID]chronikapi.TrashRisk {
	risks := map[uuid.UUID]chronikapi.TrashRisk{}
	add := func(t *metadata.Topic, final bool, format string, args ...any) { // replaces a weaker risk
		risks[t.ID] = chronikapi.TrashRisk{TopicID: t.ID, Name: t.Label(), Final: final, Reason: fmt.Sprintf(format, args...)}
	}
	for t := range after.Trash() {
		for id := range d.byBroker(t) {
			if _, known := d.brokers[id]; d.asked && !known && before.ClientTopicByID(t.ID) != nil {
				add(t, false, "this may be final: a node with its data has not reported how full its disk is")
			}
		}
	}
	if !d.allSpare(after) {
		for _, t := range crowdedTrash(after, d, false) {
			add(t, true, "this may be final: %s, and nodes of an earlier release then delete even small topics", d.whyCrowded(t))
		}
	}
	for _, t := range crowdedTrash(after, d, true) {
		add(t, true, "this is final: %s, and needs the space", d.whyCrowded(t))
	}
	off := tr.trashDelay(after) == 0
	for t := range before.Topics() {
		switch now := after.TopicByID(t.ID); {
		case off && (now == nil || now.InTrash()):
			add(t, true, "this is final: topic.delete.delay.ms is 0")
		case now == nil:
			add(t, true, "this is final: the trash holds at most %d partitions", tr.limits.Trash)
		}
	}
	return risks
}
