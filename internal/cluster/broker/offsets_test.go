package broker

import (
	"errors"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestReadOffsets(t *testing.T) {
	id, unknown := uuid.UUID{7}, uuid.UUID{8}
	on := func(node int32) metadata.PartitionState {
		return metadata.PartitionState{Replicas: []int32{node}, ISR: []int32{node}, Leader: node}
	}
	b := metadata.NewBatch(metadata.Empty())
	for i, e := range []metadata.Event{
		&metadata.ClusterFounded{ClusterID: "c", TimestampMs: 1, MetadataVersion: metadata.LatestVersion,
			Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}, {NodeID: 2, DiskID: uuid.UUID{2}}}},
		&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: 1, Incarnation: uuid.UUID{1}, DiskID: uuid.UUID{1}},
		&metadata.BrokerRegistered{BrokerID: 2, BrokerEpoch: 2, Incarnation: uuid.UUID{2}, DiskID: uuid.UUID{2}},
		&metadata.TopicCreated{Name: "t", TopicID: id, TimestampMs: 1, Partitions: []metadata.PartitionState{on(1), on(2)}},
	} {
		if err := b.Apply(int64(i), e); err != nil {
			t.Fatal(err)
		}
	}
	im, _ := b.Done()
	// The leader has newer metadata: a further topic, a further partition, and another leadership.
	first := slices.Concat(unknown[:], []byte{1, 0, 1, 0})
	answer := slices.Concat(first, id[:], []byte{1, 3, 9, 2, 3, 9, 3, 3, 9, 0})
	for n := range len(answer) + 1 {
		all := map[uuid.UUID][]Offsets{id: make([]Offsets, 2)}
		err := readOffsets(answer[:n], im, 1, all)
		if whole := n == 0 || n == len(first) || n == len(answer); whole == errors.Is(err, errOffsetsFormat) {
			t.Errorf("%d bytes: %v", n, err)
		}
		if want := []Offsets{{3, 9, true}, {}}; n == len(answer) && !slices.Equal(all[id], want) {
			t.Errorf("got %v", all)
		}
	}
}
