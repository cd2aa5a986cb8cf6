package offsets

import (
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Commit is one offset to store. The caller has checked that the partition exists.
type Commit struct {
	Topic       string
	TopicID     uuid.UUID
	Partition   int32
	Offset      int64
	LeaderEpoch int32 // -1 if unknown
	Metadata    string
}

// Limits decide which offsets of a commit are stored, and for how long.
type Limits struct {
	Retention     time.Duration // negative: offsets.retention.minutes
	MaxMetadata   int           // bytes
	InTransaction bool          // the offsets are kept beside the committed ones until it ends
	Gone          []uuid.UUID   // the result of SettleCommit
}

// Batch is a commit that is ready to be appended.
type Batch struct {
	Results []error // for each offset: nil, or why it is not stored
	Records []statelog.Record

	commits []Commit
	offsets []Offset
}

// Prepare builds the records for the offsets that can be stored. It changes nothing. If the budget
// has no room for the commit, only the offsets that take no more memory are stored.
func (s *Set) Prepare(commits []Commit, l Limits) Batch {
	b := Batch{Results: make([]error, len(commits)), commits: commits, offsets: make([]Offset, len(commits))}
	nowMs := s.nowMs()
	noRoom := s.admit(commits, &l)
	for i := range commits {
		c := &commits[i]
		b.Results[i] = l.check(c)
		if b.Results[i] == nil && noRoom != nil && s.growth(c, &l) > 0 {
			b.Results[i] = noRoom
		}
		if b.Results[i] != nil {
			continue
		}
		o := Offset{Offset: c.Offset, LeaderEpoch: c.LeaderEpoch, Metadata: strings.Clone(c.Metadata), CommitMs: nowMs, ExpireMs: -1, Topic: c.TopicID}
		if l.Retention >= 0 {
			o.ExpireMs = nowMs + l.Retention.Milliseconds()
		}
		b.offsets[i], b.Records = o, append(b.Records, s.record(c.Topic, c.Partition, o))
	}
	return b
}

func (l *Limits) check(c *Commit) error {
	switch {
	case len(c.Metadata) > l.MaxMetadata:
		return ErrMetadataTooLarge
	case slices.Contains(l.Gone, c.TopicID), len(c.Topic) > maxStringBytes: // no topic has such a name
		return ErrUnknownTopic
	}
	return nil
}

// admit returns an error unless the budget has room for the valid ones among commits.
func (s *Set) admit(commits []Commit, l *Limits) error {
	var growth int64
	previous := ""
	for i := range commits {
		c := &commits[i]
		if l.check(c) != nil {
			continue
		}
		growth += s.growth(c, l)
		if c.Topic != previous && s.topics[c.Topic] == nil {
			growth += topicMemory(c.Topic)
		}
		previous = c.Topic
	}
	if growth == 0 {
		return nil
	}
	return s.host.Admit(growth)
}

// growth returns the memory that an offset adds, without that of its topic.
func (s *Set) growth(c *Commit, l *Limits) int64 {
	if l.InTransaction {
		return pendingMemory(s.group, c.Topic, c.Metadata)
	}
	if old, ok := s.Get(c.Topic, c.Partition); ok {
		return max(0, offsetMemory(c.Metadata)-offsetMemory(old.Metadata))
	}
	return offsetMemory(c.Metadata)
}

// Apply stores the offsets of a batch whose records were appended.
func (s *Set) Apply(b *Batch) {
	for i := range b.commits {
		if c := &b.commits[i]; b.Results[i] == nil {
			s.put(c.Topic, c.Partition, b.offsets[i])
		}
	}
}
