package metaclient

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// ShareResetSetting is the setting of a share group that says where it begins in a partition without a start offset.
const ShareResetSetting = "share.auto.offset.reset"

// ShareResetDefault is the default of ShareResetSetting: the end of the partition.
const ShareResetDefault = "latest"

type topicPartition struct {
	topic     string
	partition int32
}

// shareOffsets is the answer to DescribeShareGroupOffsets for one group.
type shareOffsets struct {
	starts   kadm.OffsetResponses
	lags     map[topicPartition]int64 // those that the broker knows
	complete bool                     // the broker says that it has left out no topic
	err      error
}

// shareOffsets reads the start offsets of share groups.
func (c *Client) shareOffsets(ctx context.Context, names []string) map[string]shareOffsets {
	found, req := map[string]shareOffsets{}, kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, n := range names {
		asked := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: n}
		chronikapi.AskForHiddenShareOffsets(&asked)
		req.Groups, found[n] = append(req.Groups, asked), shareOffsets{err: errNotInResponse}
	}
	if len(names) == 0 {
		return found
	}
	for _, shard := range c.askCoordinators(ctx, req) {
		if shard.Err != nil {
			for _, g := range shard.Req.(*kmsg.DescribeShareGroupOffsetsRequest).Groups {
				found[g.GroupID] = shareOffsets{err: shard.Err}
			}
			continue
		}
		for _, g := range shard.Resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
			found[g.GroupID] = shareOffsetsIn(&g)
		}
	}
	return found
}

func shareOffsetsIn(g *kmsg.DescribeShareGroupOffsetsResponseGroup) shareOffsets {
	s := shareOffsets{starts: kadm.OffsetResponses{}, lags: map[topicPartition]int64{}, complete: chronikapi.HasNoHiddenShareOffsets(g), err: kerr.ErrorForCode(g.ErrorCode)}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			s.starts.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: t.Topic, Partition: p.Partition, At: p.StartOffset}, Err: kerr.ErrorForCode(p.ErrorCode)})
			if p.ErrorCode == 0 && p.StartOffset >= 0 && p.Lag >= 0 {
				s.lags[topicPartition{t.Topic, p.Partition}] = p.Lag
			}
		}
	}
	return s
}

// correctShareLag lowers the lag of share groups, which measureLag has counted from their start offsets. Only the broker knows how many
// later records are finished. It is asked again, after the end offsets were read: with its earlier answer, the records that were written in
// between would count as finished. If it does not answer, the lag stays an upper bound.
func (c *Client) correctShareLag(ctx context.Context, groups []Group) {
	lagging, unstarted := map[string]*Group{}, []string{}
	for i := range groups {
		if g := &groups[i]; g.Type == ShareGroup && slices.ContainsFunc(g.Partitions, func(p GroupPartition) bool { return p.Lag > 0 }) {
			lagging[g.Name] = g
			if slices.ContainsFunc(g.Partitions, func(p GroupPartition) bool { return p.Lag > 0 && p.Committed < 0 }) {
				unstarted = append(unstarted, g.Name)
			}
		}
	}
	offsets, resets := c.shareOffsets(ctx, slices.Collect(maps.Keys(lagging))), c.ShareResets(ctx, unstarted...)
	for name, g := range lagging {
		for i := range g.Partitions {
			p := &g.Partitions[i]
			if lag, ok := offsets[name].lags[topicPartition{p.Topic, p.Partition}]; ok {
				p.Lag = min(p.Lag, lag)
			} else if reset := resets[name]; p.Committed < 0 && (reset == "" || reset == ShareResetDefault) {
				p.Lag = min(p.Lag, 0)
			}
			if p.Lag == 0 {
				p.BehindMs = 0
			}
		}
	}
}

// ShareResets returns the ShareResetSetting of the groups for which this client can read it.
func (c *Client) ShareResets(ctx context.Context, groups ...string) map[string]string {
	resets := map[string]string{}
	for chunk := range slices.Chunk(c.withReadableSettings(ctx, groups), configBatch) {
		answer, err := c.askAny(ctx, func() kmsg.Request {
			req := kmsg.NewPtrDescribeConfigsRequest()
			for _, g := range chunk {
				req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g,
					ConfigNames: []string{ShareResetSetting}})
			}
			return req
		})
		if err != nil {
			break
		}
		for _, r := range answer.(*kmsg.DescribeConfigsResponse).Resources {
			for _, setting := range r.Configs {
				if setting.Name == ShareResetSetting {
					resets[r.ResourceName] = deref(setting.Value)
				}
			}
		}
	}
	return resets
}

// withReadableSettings returns the share groups, existing or not, whose settings this client may read. Reading a group does not need that
// permission, and a node would log the attempt as denied. Not all other brokers report the permission, so for them it returns all groups.
func (c *Client) withReadableSettings(ctx context.Context, groups []string) (readable []string) {
	if len(groups) == 0 {
		return nil
	}
	if _, known := c.Visibility(ctx); !known {
		return groups
	}
	var others []string
	note := func(group string, operations int32) {
		if operations&(1<<kmsg.ACLOperationDescribeConfigs) != 0 {
			readable = append(readable, group)
		}
	}
	for _, shard := range c.askCoordinators(ctx, &kmsg.ShareGroupDescribeRequest{GroupIDs: groups, IncludeAuthorizedOperations: true}) {
		if resp, ok := shard.Resp.(*kmsg.ShareGroupDescribeResponse); ok && shard.Err == nil {
			for _, g := range resp.Groups {
				if g.ErrorCode != 0 {
					others = append(others, g.GroupID)
				}
				note(g.GroupID, g.AuthorizedOperations)
			}
		}
	}
	for _, g := range c.describeAnyName(ctx, others) {
		note(g.Group, g.AuthorizedOperations)
	}
	return readable
}

// describeAnyName sends version 5 of DescribeGroups, the last that reports the permissions on a name that is not that of a classic group.
func (c *Client) describeAnyName(ctx context.Context, names []string) []kmsg.DescribeGroupsResponseGroup {
	if len(names) == 0 {
		return nil
	}
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.DescribeGroups), 5)
	older, err := c.With(kgo.MaxVersions(versions))
	if err != nil {
		return nil
	}
	defer CloseWithin(older.Close)
	resp, err := (&kmsg.DescribeGroupsRequest{Groups: names, IncludeAuthorizedOperations: true}).RequestWith(ctx, older)
	if err != nil {
		return nil
	}
	return resp.Groups
}

// SetOffsets commits offsets of a group without members, or sets them as start offsets if it is a share group.
func (c *Client) SetOffsets(ctx context.Context, g *Group, offsets kadm.Offsets) (kadm.OffsetResponses, error) {
	if g.Type != ShareGroup {
		return c.admin.CommitOffsets(ctx, g.Name, offsets)
	}
	altered, err := c.admin.AlterShareGroupOffsets(ctx, g.Name, offsets)
	if err != nil {
		return nil, err
	}
	results := kadm.OffsetResponses{}
	offsets.Each(func(o kadm.Offset) {
		err, answered := altered.Lookup(o.Topic, o.Partition)
		if !answered {
			err = errNotInResponse
		}
		results.Add(kadm.OffsetResponse{Offset: o, Err: err})
	})
	return results, nil
}

// DeleteOffsets deletes offsets of a group. A share group loses those of all partitions of the topics.
func (c *Client) DeleteOffsets(ctx context.Context, g *Group, set kadm.TopicsSet) (kadm.DeleteOffsetsResponses, error) {
	if g.Type != ShareGroup {
		return c.admin.DeleteOffsets(ctx, g.Name, set)
	}
	deleted, err := c.admin.DeleteShareGroupOffsets(ctx, g.Name, set.Topics()...)
	if err != nil {
		return nil, err
	}
	results := kadm.DeleteOffsetsResponses{}
	for topic, partitions := range set {
		err, answered := deleted.Lookup(topic)
		if !answered {
			err = errNotInResponse
		}
		results[topic] = map[int32]error{}
		for p := range partitions {
			results[topic][p] = err
		}
	}
	return results, nil
}
