package group

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// SavedGroup is what a backup saves of a group (S16).
type SavedGroup struct {
	ID    string
	Share bool
	// Offsets are sorted by topic id and partition. Those of a share group are its start offsets.
	Offsets []SavedOffset

	shared map[uuid.UUID]int32 // of a share group: how many partitions of each topic have state
}

// SavedOffset is the position of a group in a partition.
type SavedOffset struct {
	Topic     uuid.UUID
	Partition int32
	Offset    int64
	Metadata  string
	CommitMs  int64
}

// SavedPage holds some groups of a partition of TopicName, sorted by id.
type SavedPage struct {
	Groups []SavedGroup
	// Next is the id with which the next page begins; it is empty after the last page.
	Next string
}

// savedOffsetBytes is what an offset counts in a page, without its metadata.
const savedOffsetBytes = 40

// Save returns the durable offsets of the groups of a partition whose ids are at least from. The page ends with the group that reaches
// maxBytes. Save fails unless this node has loaded the partition and is confirmed to lead it, and unless every start offset is known.
func (c *Coordinator) Save(ctx context.Context, partition int32, from string, maxBytes int) (SavedPage, error) {
	page, err := statelog.Read(ctx, c.host, partition, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[SavedPage]) {
		page := m.save(from, maxBytes)
		m.afterWrite(m.journal.Appended(), func(err error) { rep.Answer(page, unavailable(err)) })
	})
	if err == nil {
		err = c.addStartOffsets(ctx, page.Groups)
	}
	if err != nil {
		return SavedPage{}, err
	}
	for _, g := range page.Groups {
		slices.SortFunc(g.Offsets, func(a, b SavedOffset) int {
			return cmp.Or(codec.CompareTopics(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
		})
	}
	return page, nil
}

func (m *machine) save(from string, maxBytes int) (page SavedPage) {
	ids := slices.DeleteFunc(m.IDs(), func(id string) bool { return id < from })
	slices.Sort(ids)
	im, bytes := m.image(), 0
	for _, id := range ids {
		if bytes >= maxBytes && len(page.Groups) > 0 {
			page.Next = id
			break
		}
		if g, size := m.groups[id].save(im); size > 0 {
			page.Groups, bytes = append(page.Groups, g), bytes+len(id)+size
		}
	}
	return page
}

// save returns the offsets in topics that clients see, and their size.
func (g *group) save(im *metadata.Image) (saved SavedGroup, bytes int) {
	saved.ID = g.id
	if s, ok := g.members.(*shareMembers); ok {
		saved.Share, saved.shared = true, s.state.Initialized()
		for id, partitions := range saved.shared {
			if im.ClientTopicByID(id) == nil {
				delete(saved.shared, id)
			} else {
				bytes += int(partitions) * savedOffsetBytes
			}
		}
		return saved, bytes
	}
	for name, partitions := range g.offsets.Topics() {
		for n, o := range partitions {
			t := im.ClientTopicByID(o.Topic)
			if o.Topic.IsZero() {
				t = im.ClientTopic(name)
			}
			if t == nil {
				continue
			}
			if name != t.Name { // the topic has left the trash, and its offsets are about to follow
				if newer, ok := g.offsets.Get(t.Name, n); ok && (newer.Topic == t.ID || newer.Topic.IsZero()) {
					continue
				}
			}
			saved.Offsets = append(saved.Offsets, SavedOffset{t.ID, n, o.Offset, o.Metadata, o.CommitMs})
			bytes += savedOffsetBytes + len(o.Metadata)
		}
	}
	return saved, bytes
}

// addStartOffsets asks the share coordinators for the offsets of the share groups.
func (c *Coordinator) addStartOffsets(ctx context.Context, groups []SavedGroup) error {
	var summaries shareSummaries
	found := map[int]map[uuid.UUID][]ShareOffset{}
	for i, g := range groups {
		if g.Share {
			found[i] = summaries.add(g.ID, g.shared)
		}
	}
	if err := summaries.fetch(ctx, &c.cfg); err != nil {
		return fmt.Errorf("read the start offsets of share groups: %w", err)
	}
	for i, topics := range found {
		for id, partitions := range topics {
			for n, o := range partitions {
				if o.Start != share.NoOffset {
					groups[i].Offsets = append(groups[i].Offsets, SavedOffset{Topic: id, Partition: int32(n), Offset: o.Start})
				}
			}
		}
	}
	return nil
}
