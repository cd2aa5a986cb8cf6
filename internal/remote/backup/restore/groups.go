package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
)

// StoreOffsets implements steps.Nodes.
func (c *Calls) StoreOffsets(ctx context.Context, groups []catalog.Group) (refused []string, err error) {
	if err := c.CreateOffsetsTopic(ctx); err != nil {
		return nil, fmt.Errorf("create %s: %w", group.TopicName, err)
	}
	im := c.Meta.Image()
	t, byNode := im.Topic(group.TopicName), map[int32][][]byte{}
	if t == nil {
		return nil, fmt.Errorf("%s does not exist yet", group.TopicName)
	}
	for i := range groups {
		n := statelog.PartitionOf(groups[i].ID, int32(len(t.Partitions)))
		leader := t.Partitions[n].Leader
		if leader == metadata.NoLeader {
			return nil, fmt.Errorf("%s-%d has no leader", group.TopicName, n)
		}
		byNode[leader] = append(byNode[leader], groups[i].AppendTo(nil))
	}
	nodes := slices.Sorted(maps.Keys(byNode))
	replies, errs := make([]reply, len(nodes)), make([]error, len(nodes))
	parallel(len(nodes), func(i int) {
		replies[i], errs[i] = c.rpc().Ask(ctx, nodes[i], &call{Offset: im.Offset(), Groups: byNode[nodes[i]]})
	})
	for i, r := range replies {
		if errs[i] != nil {
			return nil, fmt.Errorf("store offsets on node %d: %w", nodes[i], errs[i])
		}
		refused = append(refused, r.Refused...)
	}
	return refused, nil
}

// storeHere stores groups that this node coordinates.
func (c *Calls) storeHere(ctx context.Context, encoded [][]byte) (refused []string, err error) {
	im, groups, errs := c.Meta.Image(), make([]catalog.Group, len(encoded)), make([]error, len(encoded))
	for i := range encoded {
		if groups[i], err = catalog.DecodeGroup(encoded[i]); err != nil {
			return nil, errors.New("malformed offsets")
		}
	}
	parallel(len(groups), func(i int) { errs[i] = c.storeGroup(ctx, im, &groups[i]) })
	for i, failed := range errs {
		// Members of a share group that joined before the restore time out, so that refusal passes.
		if errors.Is(failed, statelog.ErrStateFull) || errors.Is(failed, group.ErrGroupNotFound) || errors.Is(failed, group.ErrInvalidGroupID) {
			refused = append(refused, fmt.Sprintf("%.200q (%.200v)", groups[i].ID, failed))
		} else if failed != nil {
			err = cmp.Or(err, fmt.Errorf("group %.200q: %w", groups[i].ID, failed))
		}
	}
	return refused, err
}

func (c *Calls) storeGroup(ctx context.Context, im *metadata.Image, g *catalog.Group) error {
	var commits []group.CommitOffset
	var resets []share.Reset
	for _, o := range g.Offsets {
		t := im.ClientTopicByID(o.Topic)
		if t == nil || t.Partition(o.Partition) == nil {
			return errors.New("the restore was cancelled")
		}
		if !g.Share { // an epoch of the old cluster could stall a consumer
			commits = append(commits, group.CommitOffset{Topic: t.Name, TopicID: t.ID, Partition: o.Partition, Offset: o.Offset, LeaderEpoch: -1, Metadata: o.Metadata})
			continue
		}
		i := slices.IndexFunc(resets, func(r share.Reset) bool { return r.Topic.ID == t.ID })
		if i < 0 {
			i = len(resets)
			resets = append(resets, share.Reset{Topic: share.Topic{ID: t.ID, Name: t.Name, Partitions: int32(len(t.Partitions))}, Offsets: map[int32]int64{}})
		}
		resets[i].Offsets[o.Partition] = o.Offset
	}
	if g.Share {
		return c.Groups.RestoreShareOffsets(ctx, g.ID, resets)
	}
	return c.Groups.RestoreOffsets(ctx, g.ID, commits)
}
