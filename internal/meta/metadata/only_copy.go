package metadata

import "slices"

// OnlyCopy is a partition that has a replica on some node, and that no other node has in sync.
type OnlyCopy struct {
	// Topic is the name of the topic, or its former name if Trashed is set.
	Topic     string
	Partition int32
	// Trashed is set if the topic was deleted and can be restored.
	Trashed bool
	// Single is set if the partition has no other replica.
	Single bool
}

// OnlyCopies returns the partitions that may lose records with the disk of a node. An eligible leader replica on another node does not
// count: it is down, or it would lead, and so its disk may be lost too.
func (im *Image) OnlyCopies(id int32) []OnlyCopy {
	var only []OnlyCopy
	for t := range im.Topics() {
		for n, p := range t.Partitions {
			if p.HasReplica(id) && !slices.ContainsFunc(p.ISR, func(other int32) bool { return other != id }) {
				only = append(only, OnlyCopy{Topic: t.Label(), Partition: int32(n), Trashed: t.InTrash(), Single: len(p.Replicas) == 1})
			}
		}
	}
	return only
}
