package placement

import (
	"math"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Partitions returns the partitions of an image as input for Plan. size returns the bytes of one replica, or a negative number if they are
// unknown. The caller sets Factor where it differs from the current number of replicas, and adds replicas on replaced disks to Copying.
func Partitions(im *metadata.Image, size func(topic uuid.UUID, partition int32) int64) []Partition {
	all := make([]Partition, 0, im.PartitionCount())
	for t := range im.Topics() {
		minISR := im.MinISR(t.Name, math.MaxInt)
		for n, p := range t.Partitions {
			in := Partition{Topic: t.Name, Number: int32(n), Internal: t.Internal, Replicas: p.Replicas, Removing: p.Removing, Size: size(t.ID, int32(n))}
			in.BelowMinISR = len(p.ISR) < min(minISR, len(p.Replicas)-len(p.Adding))
			for _, id := range p.Adding {
				if !slices.Contains(p.ISR, id) {
					in.Copying = append(in.Copying, id)
				}
			}
			all = append(all, in)
		}
	}
	return all
}

// RacksOf returns the racks of the registered brokers.
func RacksOf(im *metadata.Image) Racks {
	racks := make(Racks, im.BrokerCount())
	for b := range im.Brokers() {
		racks[b.ID] = b.Rack
	}
	return racks
}
