package offsets

import (
	"iter"
	"maps"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Host is what a Set needs from the coordinator.
type Host interface {
	Now() time.Time
	Image() *metadata.Image
	// Write appends records, unless it returns an error. then, which may be nil, is called when they are durable or have failed.
	Write(records []statelog.Record, then func(error)) error
	// Account reports a change of the number of live records, of their size, and of the memory in use.
	Account(records, bytes, memory int64)
	// Replaced reports that the offsets under a name are now those of another topic.
	Replaced(topic string)
}

// Offset is a committed offset, in memory and in the log.
type Offset struct {
	Offset      int64
	LeaderEpoch int32
	Metadata    string
	CommitMs    int64 // wall clock time
	ExpireMs    int64 // -1: offsets.retention.minutes applies
	// Topic is the topic that the offset belongs to; zero if it is unknown, because the stored format does not contain it.
	Topic uuid.UUID
	// Copy is set if a mirror has copied the offset from its source (X10). Offsets may share one.
	Copy *copied.Tag
}

// Set holds the committed offsets of one group.
type Set struct {
	group  string
	host   Host
	topics map[string]map[int32]Offset // by the name under which they are stored, and by partition
}

// overhead estimates the memory that an offset uses in addition to its bytes.
const overhead = 100

// NewSet returns the empty set of a group.
func NewSet(group string, host Host) *Set {
	return &Set{group: group, host: host, topics: map[string]map[int32]Offset{}}
}

// Empty reports whether the set has no offsets.
func (s *Set) Empty() bool { return len(s.topics) == 0 }

// Len returns the number of offsets.
func (s *Set) Len() (n int) {
	for _, partitions := range s.topics {
		n += len(partitions)
	}
	return n
}

// Topics returns the offsets by the name under which they are stored. The caller must not change them.
func (s *Set) Topics() iter.Seq2[string, map[int32]Offset] { return maps.All(s.topics) }

// Topic returns the offsets that are stored under a name, by partition. The caller must not change them.
func (s *Set) Topic(name string) map[int32]Offset { return s.topics[name] }

// Get returns one offset.
func (s *Set) Get(topic string, partition int32) (Offset, bool) {
	o, ok := s.topics[topic][partition]
	return o, ok
}

// Replay applies a record of the log.
func (s *Set) Replay(r *Stored) {
	if r.Offset == nil {
		s.drop(r.Topic, r.Partition)
		return
	}
	s.put(r.Topic, r.Partition, *r.Offset)
}

// LiveRecords appends the records of all offsets to into.
func (s *Set) LiveRecords(into []statelog.Record) []statelog.Record {
	for topic, partitions := range s.topics {
		for partition, o := range partitions {
			into = append(into, s.record(topic, partition, o))
		}
	}
	return into
}

// Close removes all offsets from memory.
func (s *Set) Close() {
	for topic, partitions := range s.topics {
		for partition := range partitions {
			s.drop(topic, partition)
		}
	}
}

// put and drop change an offset in memory only.
func (s *Set) put(topic string, partition int32, o Offset) {
	partitions := s.topics[topic]
	if partitions == nil {
		partitions = map[int32]Offset{}
		s.topics[strings.Clone(topic)] = partitions
	}
	if old, ok := partitions[partition]; ok {
		s.account(-1, topic, &old)
	}
	partitions[partition] = o
	s.account(1, topic, &o)
}

func (s *Set) drop(topic string, partition int32) {
	partitions := s.topics[topic]
	old, ok := partitions[partition]
	if !ok {
		return
	}
	s.account(-1, topic, &old)
	if delete(partitions, partition); len(partitions) == 0 {
		delete(s.topics, topic)
	}
}

func (s *Set) account(sign int64, topic string, o *Offset) {
	bytes := storedBytes(s.group, topic, o)
	s.host.Account(sign, sign*bytes, sign*(bytes+overhead))
}

func (s *Set) nowMs() int64 { return s.host.Now().UnixMilli() }

// topicIDVersion is the first metadata.version whose releases can read offsets with a topic id.
const topicIDVersion = 2

// record returns the stored form of an offset.
func (s *Set) record(topic string, partition int32, o Offset) statelog.Record {
	if s.host.Image().Cluster().MetadataVersion < topicIDVersion {
		o.Topic = uuid.UUID{}
	}
	return statelog.Record{Key: Key(s.group, topic, partition), Value: o.Encode()}
}

func (s *Set) tombstone(topic string, partition int32) statelog.Record {
	return statelog.Record{Key: Key(s.group, topic, partition)}
}
