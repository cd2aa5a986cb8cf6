package kafkaserver

import (
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A request may name the same topic, partition or group more than once. As in Kafka, most requests return one result for it. The functions
// in this file find duplicates. The expected behavior of each request is in tests/conformance (lists/).

// fewItems is the number of items up to which comparing all pairs is faster than a map.
const fewItems = 16

// namedTopic is a topic in a request, with all partitions named for it.
type namedTopic[P any] struct {
	name       string
	partitions []namedPartition[P]
}

// namedPartition is a partition in a request: the last item that names it, and the number of such items.
type namedPartition[P any] struct {
	item  P
	times int
}

// groupByTopic returns each topic and partition of a request once, in the order of their first occurrence. It omits topics without
// partitions. entry returns the topic name and the items of an entry; index returns the partition of an item.
func groupByTopic[T, P any](entries []T, entry func(*T) (string, []P), index func(*P) int32) []namedTopic[P] {
	topics := make([]namedTopic[P], 0, len(entries))
	topicAt := make(map[string]int, len(entries))
	partitionAt := map[partKey]int{}
	for i := range entries {
		name, items := entry(&entries[i])
		if len(items) == 0 {
			continue
		}
		at, ok := topicAt[name]
		if !ok {
			at = len(topics)
			topicAt[name] = at
			topics = append(topics, namedTopic[P]{name: name, partitions: make([]namedPartition[P], 0, len(items))})
		}
		t := &topics[at]
		for k := range items {
			key := partKey{name: name, index: index(&items[k])}
			n, ok := partitionAt[key]
			if !ok {
				n = len(t.partitions)
				partitionAt[key] = n
				t.partitions = append(t.partitions, namedPartition[P]{})
			}
			t.partitions[n].item = items[k]
			t.partitions[n].times++
		}
	}
	return topics
}

// distinct removes duplicates and preserves the order. It reuses the slice.
func distinct[T comparable](items []T) []T {
	if len(items) < 2 {
		return items
	}
	seen := make(map[T]struct{}, len(items))
	return slices.DeleteFunc(items, func(item T) bool {
		_, again := seen[item]
		seen[item] = struct{}{}
		return again
	})
}

// distinctTopics removes duplicates from the topics of a Metadata request, whether named by name or by ID. It reuses the slice.
func distinctTopics(im *metadata.Image, version int16, topics []kmsg.MetadataRequestTopic) []kmsg.MetadataRequestTopic {
	if len(topics) < 2 {
		return topics
	}
	type key struct {
		name string
		id   uuid.UUID
	}
	seen := make(map[key]struct{}, len(topics))
	return slices.DeleteFunc(topics, func(q kmsg.MetadataRequestTopic) bool {
		k := key{id: q.TopicID}
		if q.Topic != nil {
			k.name = *q.Topic
		}
		if version >= metadataByID && !k.id.IsZero() {
			k.name = "" // the ID takes precedence
			if t := im.ClientTopicByID(k.id); t != nil {
				k = key{name: t.Name}
			}
		}
		_, again := seen[k]
		seen[k] = struct{}{}
		return again
	})
}
