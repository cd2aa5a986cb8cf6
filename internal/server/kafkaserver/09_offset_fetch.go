package kafkaserver

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.OffsetFetch, min: 1, max: 10}, (*groupAPIs).handleOffsetFetch)
}

// handleOffsetFetch returns committed offsets. With RequireStable, an offset that an open transaction may change gets UNSTABLE_OFFSET_COMMIT, after
// which clients retry (T18).
func (h *groupAPIs) handleOffsetFetch(r *request, req *kmsg.OffsetFetchRequest) kmsg.Response {
	if r.version >= 8 {
		resp := kmsg.NewPtrOffsetFetchResponse()
		seen := mentions{}
		for i := range req.Groups {
			if g := &req.Groups[i]; g.Topics == nil && seen.exceeded(g.Group) {
				resp.Groups = append(resp.Groups, kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: kerr.InvalidRequest.Code})
				continue
			}
			resp.Groups = append(resp.Groups, h.fetchGroupOffsets(r.ctx, r.version, &req.Groups[i], req.RequireStable))
		}
		return resp
	}
	g := kmsg.OffsetFetchRequestGroup{Group: req.Group}
	if req.Topics != nil || r.version < 2 {
		g.Topics = make([]kmsg.OffsetFetchRequestGroupTopic, 0, len(req.Topics))
		for _, t := range req.Topics {
			g.Topics = append(g.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
		}
	}
	return flatOffsets(r.version, h.fetchGroupOffsets(r.ctx, r.version, &g, req.RequireStable), req)
}

// flatOffsets converts a group's result to the format before version 8. Version 1 has no field for the group's error.
func flatOffsets(version int16, g kmsg.OffsetFetchResponseGroup, req *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchResponse {
	resp := kmsg.NewPtrOffsetFetchResponse()
	resp.ErrorCode = g.ErrorCode
	if g.ErrorCode != 0 && version < 2 {
		resp.ErrorCode = 0 // not sent, so not counted
		for _, t := range req.Topics {
			failed := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
			for _, n := range t.Partitions {
				failed.Partitions = append(failed.Partitions, noOffset(n, g.ErrorCode))
			}
			g.Topics = append(g.Topics, failed)
		}
	}
	for _, t := range g.Topics {
		out := kmsg.NewOffsetFetchResponseTopic()
		out.Topic = t.Topic
		for _, p := range t.Partitions {
			outp := kmsg.NewOffsetFetchResponseTopicPartition()
			outp.Partition, outp.Offset, outp.LeaderEpoch, outp.Metadata, outp.ErrorCode = p.Partition, p.Offset, p.LeaderEpoch, p.Metadata, p.ErrorCode
			out.Partitions = append(out.Partitions, outp)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// fetchGroupOffsets returns the offsets of one group. Null topics mean all topics. From version 10 on, topics are identified by ID.
func (h *groupAPIs) fetchGroupOffsets(ctx context.Context, version int16, req *kmsg.OffsetFetchRequestGroup,
	requireStable bool) kmsg.OffsetFetchResponseGroup {
	resp := kmsg.NewOffsetFetchResponseGroup()
	resp.Group = req.Group
	_, withAges := chronikapi.CommitAge(&req.UnknownTags)
	by := group.Fetcher{Epoch: -1}
	if version >= 9 {
		if by.Epoch = req.MemberEpoch; req.MemberID != nil {
			by.MemberID = *req.MemberID
		}
	}
	if req.Topics == nil {
		found, err := h.groups.FetchOffsetsAs(ctx, req.Group, by, nil)
		resp.ErrorCode = groupCode(err)
		for _, t := range found {
			out := offsetTopic(t, requireStable, withAges)
			if version >= 10 {
				topic := h.image().ClientTopic(t.Topic)
				if topic == nil {
					continue // deleted, so it has no ID to identify it by
				}
				out.TopicID = topic.ID
			}
			resp.Topics = append(resp.Topics, out)
		}
		return resp
	}
	asked := make([]group.TopicPartitions, 0, len(req.Topics))
	im := h.image()
	for i := range req.Topics {
		t := &req.Topics[i]
		topic, unknown := groupedTopic(im, version >= 10, t.Topic, t.TopicID)
		ask := group.TopicPartitions{Topic: t.Topic, Partitions: t.Partitions}
		switch {
		case topic != nil:
			ask.Topic, ask.TopicID = topic.Name, topic.ID
		case version >= 10:
			resp.Topics = append(resp.Topics, unknownOffsets(t, unknown))
			continue
		}
		asked = append(asked, ask)
	}
	found, err := h.groups.FetchOffsetsAs(ctx, req.Group, by, asked)
	if err != nil {
		resp.ErrorCode, resp.Topics = groupCode(err), nil
		return resp
	}
	for _, t := range found {
		out := offsetTopic(t, requireStable, withAges)
		if topic := im.ClientTopic(t.Topic); version >= 10 && topic != nil {
			out.TopicID = topic.ID
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func offsetTopic(t group.TopicOffsets, requireStable, withAges bool) kmsg.OffsetFetchResponseGroupTopic {
	out := kmsg.NewOffsetFetchResponseGroupTopic()
	out.Topic = t.Topic
	for i := range t.Partitions {
		p := &t.Partitions[i]
		outp := kmsg.NewOffsetFetchResponseGroupTopicPartition()
		if p.Unstable && requireStable {
			out.Partitions = append(out.Partitions, noOffset(p.Partition, kerr.UnstableOffsetCommit.Code))
			continue
		}
		outp.Partition, outp.Offset, outp.LeaderEpoch, outp.Metadata = p.Partition, p.Offset, p.LeaderEpoch, &p.Metadata
		if withAges && p.CommitMs > 0 {
			chronikapi.SetCommitAge(&outp.UnknownTags, max(0, time.Now().UnixMilli()-p.CommitMs))
		}
		out.Partitions = append(out.Partitions, outp)
	}
	return out
}

func unknownOffsets(t *kmsg.OffsetFetchRequestGroupTopic, code int16) kmsg.OffsetFetchResponseGroupTopic {
	out := kmsg.NewOffsetFetchResponseGroupTopic()
	out.Topic, out.TopicID = t.Topic, t.TopicID
	for _, n := range t.Partitions {
		out.Partitions = append(out.Partitions, noOffset(n, code))
	}
	return out
}

func noOffset(partition int32, code int16) kmsg.OffsetFetchResponseGroupTopicPartition {
	p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
	empty := ""
	p.Partition, p.Offset, p.LeaderEpoch, p.Metadata, p.ErrorCode = partition, -1, -1, &empty, code
	return p
}
