package mirror

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
)

// clientReader is the sourceReader of a real source. client is called for each read.
type clientReader struct {
	client func() *source.Client
	listed atomic.Pointer[[]source.Group] // the latest listing, sorted by id
}

func (s *clientReader) Starts(ctx context.Context, topics []metadata.MirrorOrigin) ([]round.Position, error) {
	return s.positions(ctx, source.LogStart, topics)
}

func (s *clientReader) Ends(ctx context.Context, topics []metadata.MirrorOrigin) ([]round.Position, error) {
	return s.positions(ctx, source.HighWatermark, topics)
}

func (s *clientReader) positions(ctx context.Context, at source.Position, topics []metadata.MirrorOrigin) (found []round.Position, missing error) {
	c, names := s.client(), make([]string, len(topics))
	for i := range topics {
		names[i] = topics[i].SourceName
	}
	cluster, err := c.Topics(ctx, names)
	if err != nil {
		return nil, err
	}
	var refs []source.Ref
	for _, origin := range topics {
		t, _ := cluster.Topic(origin.SourceName) // there is one for each name
		missing = cmp.Or(missing, t.Err)
		for n := range t.Partitions {
			refs = append(refs, source.Ref{Topic: t.Name, TopicID: origin.SourceID, Partition: int32(n)})
		}
	}
	offsets, err := c.ListOffsets(ctx, at, refs)
	for i, o := range offsets {
		if missing = cmp.Or(missing, o.Err); o.Err == nil {
			found = append(found, round.Position{Name: round.Name{Topic: refs[i].Topic, Index: refs[i].Partition}, Offset: o.Offset})
		}
	}
	return found, cmp.Or(err, missing)
}

func (s *clientReader) Groups(ctx context.Context) (groups []round.Group, err error) {
	listed, err := s.client().Groups(ctx)
	if err != nil {
		return nil, err
	}
	s.listed.Store(&listed)
	for _, g := range listed {
		if !g.IsShare() {
			groups = append(groups, round.Group{ID: g.ID, Members: g.HasMembers()})
		}
	}
	return groups, nil
}

func (s *clientReader) Offsets(ctx context.Context, ids []string, stable bool) []round.Group {
	c, groups := s.client(), make([]round.Group, len(ids))
	listing := *cmp.Or(s.listed.Load(), new([]source.Group))
	var listed []source.Group
	var at, unlisted []int
	for i, id := range ids {
		groups[i].ID = id
		if k, ok := slices.BinarySearchFunc(listing, id, func(g source.Group, id string) int { return cmp.Compare(g.ID, id) }); ok {
			listed, at = append(listed, listing[k]), append(at, i)
		} else {
			unlisted = append(unlisted, i)
		}
	}
	for k, read := range c.Offsets(ctx, listed, stable) {
		groups[at[k]] = groupOf(read)
	}
	if len(unlisted) > 0 {
		askEveryBroker(ctx, c, groups, unlisted, stable)
	}
	return groups
}

// askEveryBroker reads the groups with these indexes, whose coordinators are unknown. Only the coordinator answers without an error.
// FindCoordinator could create a topic on the source.
func askEveryBroker(ctx context.Context, c *source.Client, groups []round.Group, open []int, stable bool) {
	cluster, err := c.Cluster(ctx)
	for _, i := range open {
		groups[i].Err = err
	}
	for _, b := range cluster.Brokers {
		asked := make([]source.Group, len(open))
		for k, i := range open {
			asked[k] = source.Group{ID: groups[i].ID, Coordinator: b.ID}
		}
		for k, read := range c.Offsets(ctx, asked, stable) {
			if g := &groups[open[k]]; g.Err == nil || source.KindOf(read.Err) != source.Moved { // any other error says more
				*g = groupOf(read)
			}
		}
		open = slices.DeleteFunc(open, func(i int) bool { return groups[i].Err == nil })
	}
}

func groupOf(read source.GroupOffsets) round.Group {
	g := round.Group{ID: read.Group, Err: read.Err, Offsets: make([]round.Offset, len(read.Offsets))}
	for i, o := range read.Offsets {
		unstable := source.KindOf(o.Err) == source.Unstable
		if o.Err != nil && !unstable {
			return round.Group{ID: g.ID, Err: o.Err}
		}
		g.Offsets[i] = round.Offset{Name: round.Name{Topic: o.Topic, Index: o.Partition}, Offset: o.Offset, Metadata: o.Metadata, Unstable: unstable}
	}
	return g
}
