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
	Retention   time.Duration // negative: offsets.retention.minutes
	MaxMetadata int           // bytes
	Full        bool          // only existing offsets may be replaced
	Gone        []uuid.UUID   // the result of SettleCommit
}

// Batch is a commit that is ready to be appended.
type Batch struct {
	Results []error // for each offset: nil, or why it is not stored
	Records []statelog.Record

	commits []Commit
	offsets []Offset
}

// Prepare builds the records for the offsets that can be stored. It changes nothing.
func (s *Set) Prepare(commits []Commit, l Limits) Batch {
	b := Batch{Results: make([]error, len(commits)), commits: commits, offsets: make([]Offset, len(commits))}
	nowMs := s.nowMs()
	for i := range commits {
		c := &commits[i]
		if b.Results[i] = s.check(c, &l); b.Results[i] != nil {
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

func (s *Set) check(c *Commit, l *Limits) error {
	switch {
	case len(c.Metadata) > l.MaxMetadata:
		return ErrMetadataTooLarge
	case slices.Contains(l.Gone, c.TopicID), len(c.Topic) > maxStringBytes: // no topic has such a name
		return ErrUnknownTopic
	}
	if l.Full {
		if _, ok := s.Get(c.Topic, c.Partition); !ok {
			return statelog.ErrStateFull
		}
	}
	return nil
}

// Apply stores the offsets of a batch whose records were appended.
func (s *Set) Apply(b *Batch) {
	for i := range b.commits {
		if c := &b.commits[i]; b.Results[i] == nil {
			s.put(c.Topic, c.Partition, b.offsets[i])
		}
	}
}
