package replica

import (
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/cluster/replica/flow"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Traffic counts what clients have written to the replicas of one topic on this node, and read from them. It lasts as long as the topic, also
// when replicas come and go. Any goroutine may use it.
type Traffic struct {
	In, Out Flow
	turns   flow.Topic // guarded by admission.mu
}

// Flow is one direction of Traffic.
type Flow struct {
	bytes, records atomic.Int64
	_              [48]byte // producers and consumers do not share a cache line
}

// Add counts record batches.
func (f *Flow) Add(bytes, records int64) {
	f.bytes.Add(bytes)
	f.records.Add(records)
}

// Load returns the counts.
func (f *Flow) Load() (bytes, records int64) { return f.bytes.Load(), f.records.Load() }

// Traffic returns the counters of the replica's topic.
func (r *Replica) Traffic() *Traffic { return r.traffic }

// Traffic returns the counters of a topic, or nil if this node does not know it.
func (s *Set) Traffic(topic uuid.UUID) *Traffic {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if t := s.topics[topic]; t != nil {
		return t.traffic
	}
	return nil
}

// keptTraffic returns the counters for the successor of t, which is nil for a new topic.
func (t *topicReplicas) keptTraffic() *Traffic {
	if t == nil {
		return new(Traffic)
	}
	return t.traffic
}
