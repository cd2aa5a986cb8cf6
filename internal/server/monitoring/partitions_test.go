package monitoring

import (
	"testing"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func TestEachPartitionHasOneReporter(t *testing.T) {
	c := newCluster(t)
	two := "2"
	c.apply(&metadata.ConfigChanged{Resource: metadata.ResourceBroker, Set: map[string]string{config.MinInsyncReplicas: two}})
	for _, name := range []string{"fine", "behind", "alone", "offline"} {
		c.topic(name, 1, 1, 2, 3)
	}
	c.topic("single", 1, 2)
	moving := c.topic("moving", 1, 2)
	c.apply(&metadata.AssignPartition{Name: "moving", TopicID: moving.ID, Replicas: []int32{2, 3}, Adding: []int32{3}, PartitionEpoch: 1})
	c.lead("behind", 1, 1, 2)
	c.lead("alone", 1, 1)
	c.lead("offline", metadata.NoLeader)
	for node, want := range map[int32]partitionCounts{1: {led: 3, underReplicated: 2, underMinISR: 1}, 2: {led: 2}, 3: {offline: 1}} {
		if got := countPartitions(c.im, node, node == 3); got != want {
			t.Errorf("node %d counts %+v, want %+v", node, got, want)
		}
	}
}
