package storage

import (
	"sync"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Coordinator is notified of the partitions of its topic that this node leads.
type Coordinator interface {
	SetPartitions(n int32)
	Elected(partition, leaderEpoch int32)
	Resigned(partition int32)
	Mended(partition int32)
}

// Leadership notifies a coordinator which partitions of its topic this node leads.
type Leadership struct {
	// OnlyInternal hides a topic of that name that a user has created. It is set before the first call.
	OnlyInternal bool

	topic       string
	replicas    *replica.Set
	coordinator Coordinator
	changed     func([]statelog.TopicChange)
	mu          sync.Mutex    // serializes refreshes, so that the last one sees the newest state
	mends       map[int]int64 // by partition: Replica.Mends at the last refresh
}

// NewLeadership returns the notifier for the coordinator that keeps its state in a topic. Subscribe Apply to the metadata log after the replica
// set. changed is called with the topics that were deleted, put in the trash or restored; nil to ignore them.
func NewLeadership(topic string, replicas *replica.Set, coordinator Coordinator, changed func([]statelog.TopicChange)) *Leadership {
	return &Leadership{topic: topic, replicas: replicas, coordinator: coordinator, changed: changed, mends: map[int]int64{}}
}

// Apply handles a new metadata image.
func (l *Leadership) Apply(old, cur *metadata.Image, d *metadata.Delta) {
	changes := make([]statelog.TopicChange, 0, len(d.TopicsDeleted)+len(d.TopicsRenamed))
	for _, t := range d.TopicsDeleted {
		changes = append(changes, statelog.TopicChange{ID: t.ID, Name: t.Label(), Deleted: true})
	}
	for _, t := range d.TopicsRenamed {
		changes = append(changes, statelog.TopicChange{ID: t.ID, Name: old.TopicByID(t.ID).Name})
	}
	if len(changes) > 0 && l.changed != nil {
		l.changed(changes)
	}
	touched := false
	for i := range d.Partitions {
		touched = touched || d.Partitions[i].Topic.Name == l.topic
	}
	for _, t := range d.TopicsCreated {
		touched = touched || t.Name == l.topic
	}
	if touched || len(d.Brokers) > 0 {
		l.Refresh(cur)
	}
}

// Refresh compares all partitions of the topic with those that this node leads.
func (l *Leadership) Refresh(im *metadata.Image) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := im.Topic(l.topic)
	if t == nil || l.OnlyInternal && !t.Internal {
		return
	}
	l.coordinator.SetPartitions(int32(len(t.Partitions)))
	for n := range t.Partitions {
		r := l.replicas.Get(t.ID, int32(n))
		if r != nil && r.Leads() {
			l.coordinator.Elected(int32(n), r.LeaderEpoch())
			if mends := r.Mends(); mends != l.mends[n] {
				l.mends[n] = mends
				l.coordinator.Mended(int32(n))
			}
		} else {
			l.coordinator.Resigned(int32(n))
		}
	}
}
