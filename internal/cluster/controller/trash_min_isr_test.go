package controller

import (
	"errors"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func TestTrashDoesNotHoldMinISR(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("gone", 1, 1, gib)
	gone := w.log.Image().Topic("gone")
	node := gone.Partitions[0].Leader
	p := gone.Partitions[0]
	w.commit(&metadata.SetLeader{Name: gone.Name, TopicID: gone.ID, Leader: metadata.NoLeader, ELR: []int32{node}, LeaderEpoch: p.LeaderEpoch + 1, PartitionEpoch: p.PartitionEpoch + 1})
	set := func() error {
		errs, err := w.c.IncrementalAlterConfigs(t.Context(), []ResourceChanges{{Resource: metadata.Resource{Type: metadata.ResourceBroker},
			Changes: []ConfigChange{{Name: config.MinInsyncReplicas, Value: str("3")}}}}, false)
		return errors.Join(append(errs, err)...)
	}
	expect(t, "change while a topic is offline", set(), ErrInvalidConfig)
	mustDelete(t, w.c, "gone")
	expect(t, "change after it was deleted", set(), nil)
	if _, p := w.log.Image().Partition(gone.ID, 0); !slices.Equal(p.ELR, []int32{node}) {
		t.Errorf("the deleted topic has the eligible leaders %v, so it would not come back", p.ELR)
	}
}
