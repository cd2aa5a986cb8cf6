package placement

import (
	"fmt"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

// A fourth node joins three that hold empty partitions, in wide topics or in one topic each.
func TestScaleRebalanceVisitsEachPartitionAFewTimes(t *testing.T) {
	scale := int(seeds.Number(t, "CHRONIK_SCALE", 1))
	for _, width := range []int{1, 100} {
		for _, partitions := range []int{1000 * scale, 10_000 * scale} {
			var c Cluster
			for id := range int32(4) {
				c.Nodes = append(c.Nodes, Node{Broker: Broker{ID: id, Live: true}, Capacity: 1 << 40})
			}
			for i := range partitions {
				first := int32(i % 3)
				c.Partitions = append(c.Partitions, Partition{Topic: fmt.Sprint("t", i/width), Number: int32(i % width),
					Replicas: []int32{first, (first + 1) % 3, (first + 2) % 3}})
			}
			s := newState(c, Rebalance)
			s.begin(0)
			s.balance()
			if moved := s.hosts[3].Replicas; moved < partitions*7/10 || s.visited > 20*partitions {
				t.Errorf("%d partitions in topics of %d: %d visits for %d moves", partitions, width, s.visited, moved)
			}
		}
	}
}
