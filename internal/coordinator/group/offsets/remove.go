package offsets

import (
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// Place says where an offset is stored in its set.
type Place struct {
	Topic     string
	Partition int32
}

// Tombstones appends the records that delete offsets to into.
func (s *Set) Tombstones(into []statelog.Record, gone []Place) []statelog.Record {
	for _, p := range gone {
		into = append(into, s.tombstone(p.Topic, p.Partition))
	}
	return into
}

// Drop removes offsets whose tombstones were appended.
func (s *Set) Drop(gone []Place) {
	for _, p := range gone {
		s.drop(p.Topic, p.Partition)
	}
}

// Remove appends tombstones and drops the offsets.
func (s *Set) Remove(gone []Place) error {
	if len(gone) == 0 {
		return nil
	}
	if err := s.host.Write(s.Tombstones(nil, gone), nil); err != nil {
		return err
	}
	s.Drop(gone)
	return nil
}

// Delete deletes offsets, except in topics that are in use. It returns one error (or nil) for each partition of each topic.
func (s *Set) Delete(topics []TopicPartitions, inUse func(topic string) bool) ([][]error, error) {
	results := make([][]error, len(topics))
	var gone []Place
	for i, t := range topics {
		results[i] = make([]error, len(t.Partitions))
		if err := s.settle(t.Topic, t.TopicID); errors.Is(err, ErrUnknownTopic) {
			continue // it has no offsets
		} else if err != nil {
			return nil, err
		}
		used := inUse(t.Topic)
		for j, partition := range t.Partitions {
			if used {
				results[i][j] = ErrSubscribed
			} else if _, ok := s.Get(t.Topic, partition); ok {
				gone = append(gone, Place{t.Topic, partition})
			}
		}
	}
	return results, s.Remove(gone)
}

// OfGroup returns the offsets that are deleted with their group. Those in deleted topics stay as long as the topics can be restored: undoing
// the deletion of a topic brings back the positions of all groups, whatever happened to the groups in between.
func (s *Set) OfGroup() (gone []Place) {
	for topic, partitions := range s.topics {
		for partition, o := range partitions {
			if !s.ofDeletedTopic(&o) {
				gone = append(gone, Place{topic, partition})
			}
		}
	}
	return gone
}

// Retention says when the offsets of a group begin to age.
type Retention struct {
	// SinceMs is when the last member left, in Unix milliseconds. If it is 0 or before the commit, an offset ages from its commit.
	SinceMs int64
}

// Expired returns the offsets that are older than keep, except in topics that are in use. An expiry time given with the commit takes
// precedence.
func (s *Set) Expired(r Retention, keep time.Duration, nowMs int64, inUse func(topic string) bool) (gone []Place) {
	for topic, partitions := range s.topics {
		if inUse(topic) {
			continue
		}
		for partition, o := range partitions {
			over := nowMs-max(r.SinceMs, o.CommitMs) >= keep.Milliseconds()
			if o.ExpireMs >= 0 {
				over = nowMs >= o.ExpireMs
			}
			if over && !s.inTrash(topic, &o) && !s.keptForMirror(&o, keep, nowMs) {
				gone = append(gone, Place{topic, partition})
			}
		}
	}
	return gone
}
