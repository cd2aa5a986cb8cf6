package offsets

import (
	"errors"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Mirrored returns the offsets in the topics that a mirror has created. It first makes the names of the topics in read refer to these topics.
func (s *Set) Mirrored(im *metadata.Image, mirror uuid.UUID, read []copied.Offset) (stored []copied.Stored, err error) {
	for i := range read {
		if i > 0 && read[i].Topic == read[i-1].Topic {
			continue
		}
		if t := im.ClientTopicByID(read[i].Topic); t != nil {
			if err := s.settle(t.Name, t.ID); errors.Is(err, ErrUnknownTopic) { // the metadata has changed since im
				return nil, statelog.ErrNotAvailable
			} else if err != nil {
				return nil, err
			}
		}
	}
	for name, partitions := range s.topics {
		t := im.ClientTopic(name)
		if t == nil || t.Mirror == nil || t.Mirror.MirrorID != mirror {
			continue
		}
		for n, o := range partitions {
			if o.Topic == t.ID {
				at := copied.Offset{Partition: copied.Partition{Topic: t.ID, Index: n}, Offset: o.Offset, Metadata: o.Metadata}
				stored = append(stored, copied.Stored{Offset: at, Copied: o.Copy != nil})
			}
		}
	}
	return stored, nil
}

// Copy writes the changes of a round, all or none. Their topics are in im.
func (s *Set) Copy(im *metadata.Image, tag *copied.Tag, c copied.Changes) error {
	place := func(p copied.Partition) Place { return Place{im.TopicByID(p.Topic).Name, p.Index} }
	records, stored := make([]statelog.Record, 0, len(c.Store)+len(c.Delete)), make([]Offset, len(c.Store))
	commits, limits := make([]Commit, len(c.Store)), Limits{MaxMetadata: maxStringBytes}
	for i, o := range c.Store {
		at := place(o.Partition)
		commits[i] = Commit{Topic: at.Topic, Partition: at.Partition, Metadata: o.Metadata}
		if err := limits.check(&commits[i]); err != nil {
			return err
		}
		stored[i] = Offset{Offset: o.Offset, LeaderEpoch: -1, Metadata: strings.Clone(o.Metadata), CommitMs: s.nowMs(), ExpireMs: -1, Topic: o.Topic, Copy: tag}
		records = append(records, s.record(at.Topic, at.Partition, stored[i]))
	}
	if err := s.admit(commits, &limits); err != nil {
		return err
	}
	gone := make([]Place, len(c.Delete))
	for i, p := range c.Delete {
		gone[i] = place(p)
	}
	if err := s.host.Write(s.Tombstones(records, gone), nil); err != nil {
		return err
	}
	for i, o := range c.Store {
		s.put(place(o.Partition).Topic, o.Index, stored[i])
	}
	s.Drop(gone)
	return nil
}

// Has reports whether an open transaction may change an offset.
func (t *Transactions) Has(r Ref) bool { return t.unstable[r] > 0 }

// keptForMirror reports whether an offset is in a mirror's topic that is read-only, or was less than keep ago. That includes offsets that were
// committed here: if they expired, the source's older ones would take their place.
func (s *Set) keptForMirror(o *Offset, keep time.Duration, nowMs int64) bool {
	t := s.host.Image().TopicByID(o.Topic)
	return t != nil && t.Mirror != nil && (t.ReadOnly() || o.ExpireMs < 0 && nowMs-t.Mirror.CutOverMs < keep.Milliseconds())
}
