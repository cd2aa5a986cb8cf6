package kafkaserver

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/cluster/broker"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// endsWithin is how long a request waits for the end offsets of partitions. Without them, their lag is unknown.
	endsWithin = 2 * time.Second
)

func init() {
	register(&api{key: kmsg.DescribeShareGroupOffsets, min: 0, max: 1, since: metadata.ShareGroupVersion}, (*groupAPIs).handleDescribeShareGroupOffsets)
}

// handleDescribeShareGroupOffsets returns the start offsets of share groups and, from version 1 on, their lag.
func (h *groupAPIs) handleDescribeShareGroupOffsets(r *request, req *kmsg.DescribeShareGroupOffsetsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	im := h.image()
	ends := sync.OnceValue(func() map[uuid.UUID][]broker.Offsets {
		if r.version == 0 || h.offsets == nil {
			return nil
		}
		ctx, cancel := context.WithTimeout(r.ctx, endsWithin)
		defer cancel()
		ends, err := h.offsets(ctx, im)
		if err != nil {
			h.log.Debug("end offsets for the lag of share groups are not known", "error", err)
		}
		return ends
	})
	seen := mentions{}
	for i := range req.Groups {
		asked, g := &req.Groups[i], kmsg.NewDescribeShareGroupOffsetsResponseGroup()
		g.GroupID = asked.GroupID
		switch g.ErrorCode, g.ErrorMessage = h.shareGroupsOff(); {
		case g.ErrorCode != 0:
		case seen.exceeded(g.GroupID):
			g.ErrorCode, g.ErrorMessage = kerr.InvalidRequest.Code, errorText(errMentions)
		default:
			var err error
			if g.Topics, err = h.shareGroupOffsets(r.ctx, im, asked, ends); err != nil {
				g.ErrorCode, g.ErrorMessage = groupCode(err), errorText(err)
			}
		}
		resp.Groups = append(resp.Groups, g)
	}
	return resp
}

// shareGroupOffsets returns the offsets of one group. Null topics mean all that have state.
func (h *groupAPIs) shareGroupOffsets(ctx context.Context, im *metadata.Image, asked *kmsg.DescribeShareGroupOffsetsRequestGroup,
	ends func() map[uuid.UUID][]broker.Offsets) ([]kmsg.DescribeShareGroupOffsetsResponseGroupTopic, error) {
	named := map[string]bool{}
	for _, t := range asked.Topics {
		named[t.Topic] = true
	}
	found, err := h.groups.ShareOffsets(ctx, asked.GroupID, func(id uuid.UUID) bool {
		t := im.ClientTopicByID(id)
		return t != nil && (asked.Topics == nil || named[t.Name])
	})
	if err != nil {
		return nil, err
	}
	topics := asked.Topics
	if topics == nil {
		topics = allShareTopics(im, found)
	}
	var all []kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	for _, t := range topics {
		out := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: t.Topic}
		if topic := im.ClientTopic(t.Topic); topic != nil {
			out.TopicID = topic.ID
		}
		for _, n := range t.Partitions {
			p := noShareOffset(n)
			if offsets := found[out.TopicID]; n >= 0 && int(n) < len(offsets) && offsets[n].Start != share.NoOffset {
				p.StartOffset, p.LeaderEpoch = offsets[n].Start, max(offsets[n].LeaderEpoch, 0)
				if logs := ends()[out.TopicID]; int(n) < len(logs) && logs[n].Known {
					p.Lag = offsets[n].Lag(logs[n].Start, logs[n].End)
				}
			}
			out.Partitions = append(out.Partitions, p)
		}
		all = append(all, out)
	}
	return all, nil
}

func noShareOffset(partition int32) kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition {
	p := kmsg.NewDescribeShareGroupOffsetsResponseGroupTopicPartition()
	p.Partition, p.StartOffset = partition, share.NoOffset
	return p
}

// allShareTopics returns a request for all partitions that have offsets, sorted by name.
func allShareTopics(im *metadata.Image, found map[uuid.UUID][]group.ShareOffset) (topics []kmsg.DescribeShareGroupOffsetsRequestGroupTopic) {
	for id, offsets := range found {
		t := kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: im.ClientTopicByID(id).Name}
		for n := range offsets {
			t.Partitions = append(t.Partitions, int32(n))
		}
		topics = append(topics, t)
	}
	slices.SortFunc(topics, func(a, b kmsg.DescribeShareGroupOffsetsRequestGroupTopic) int {
		return strings.Compare(a.Topic, b.Topic)
	})
	return topics
}
