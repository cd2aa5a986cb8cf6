package offsets

import (
	"errors"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// TopicPartitions names partitions of one topic. TopicID is zero if the topic does not exist.
type TopicPartitions struct {
	Topic      string
	Partitions []int32
	TopicID    uuid.UUID
}

// TopicOffsets holds the committed offsets of one topic.
type TopicOffsets struct {
	Topic      string
	Partitions []PartitionOffset
}

// PartitionOffset is a committed offset. Offset and LeaderEpoch are -1 if nothing is committed.
type PartitionOffset struct {
	Partition   int32
	Offset      int64
	LeaderEpoch int32
	Metadata    string
	// Unstable is set while a transaction is open that may change the offset.
	Unstable bool
	CommitMs int64 // wall clock time; 0 if nothing is committed
}

// Fetch returns the offsets of the given partitions in the given order. If topics is nil it returns those of all topics that clients can
// see, sorted by name. It fails if offsets have to be moved first and that cannot be written.
func (s *Set) Fetch(topics []TopicPartitions) ([]TopicOffsets, error) {
	if topics == nil {
		return s.fetchAll(), nil
	}
	result := make([]TopicOffsets, 0, len(topics))
	for i := range topics {
		want, hidden := &topics[i], false
		if slices.ContainsFunc(want.Partitions, func(p int32) bool { return !s.settled(want.Topic, want.TopicID, p) }) {
			err := s.settle(want.Topic, want.TopicID)
			if err != nil && !errors.Is(err, ErrUnknownTopic) {
				return nil, err
			}
			hidden = err != nil || metadata.IsTrashName(want.Topic)
		}
		from := s.topics[want.Topic]
		if hidden {
			from = nil
		}
		t := TopicOffsets{Topic: want.Topic, Partitions: make([]PartitionOffset, 0, len(want.Partitions))}
		for _, partition := range want.Partitions {
			t.Partitions = append(t.Partitions, fetchOne(from, partition))
		}
		result = append(result, t)
	}
	return result, nil
}

func (s *Set) fetchAll() []TopicOffsets {
	result, im := []TopicOffsets{}, s.host.Image()
	for _, stored := range slices.Sorted(maps.Keys(s.topics)) {
		t, from := TopicOffsets{Topic: stored}, s.topics[stored]
		for _, partition := range slices.Sorted(maps.Keys(from)) {
			id := from[partition].Topic
			if now := im.TopicByID(id); !id.IsZero() && (now == nil || now.Name != stored) || metadata.IsTrashName(stored) {
				continue // deleted, and not moved or dropped yet
			}
			t.Partitions = append(t.Partitions, fetchOne(from, partition))
		}
		if len(t.Partitions) > 0 {
			result = append(result, t)
		}
	}
	return result
}

func fetchOne(from map[int32]Offset, partition int32) PartitionOffset {
	if o, ok := from[partition]; ok {
		return PartitionOffset{Partition: partition, Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata, CommitMs: o.CommitMs}
	}
	return PartitionOffset{Partition: partition, Offset: -1, LeaderEpoch: -1}
}
