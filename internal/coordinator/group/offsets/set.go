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
	// Admit returns an error unless the group may take more memory.
	Admit(bytes int64) error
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

const (
	// offsetOverhead estimates the memory of an offset without its metadata, in a map that has just grown.
	offsetOverhead = 220
	// topicOverhead estimates the memory of a topic's map, whose first offset allocates room for eight.
	topicOverhead = 680
	// leastMetadata is what shorter metadata counts. Ordinary commits then never grow, so none is refused.
	leastMetadata = 24
)

func offsetMemory(metadata string) int64 {
	return offsetOverhead + int64(max(len(metadata), leastMetadata))
}

func topicMemory(topic string) int64 { return topicOverhead + int64(len(topic)) }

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
		s.host.Account(0, 0, topicMemory(topic))
	}
	records, bytes, memory := int64(1), storedBytes(s.group, topic, &o), offsetMemory(o.Metadata)
	if old, ok := partitions[partition]; ok {
		records = 0
		bytes -= storedBytes(s.group, topic, &old)
		memory -= offsetMemory(old.Metadata)
	}
	partitions[partition] = o
	s.host.Account(records, bytes, memory)
}

func (s *Set) drop(topic string, partition int32) {
	partitions := s.topics[topic]
	old, ok := partitions[partition]
	if !ok {
		return
	}
	s.host.Account(-1, -storedBytes(s.group, topic, &old), -offsetMemory(old.Metadata))
	delete(partitions, partition)
	if len(partitions) == 0 {
		delete(s.topics, topic)
		s.host.Account(0, 0, -topicMemory(topic))
	}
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
