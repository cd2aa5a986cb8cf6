package kafkaserver

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

func init() {
	register(&api{key: kmsg.AlterShareGroupOffsets, min: 0, max: 0, since: metadata.ShareGroupVersion}, (*groupAPIs).handleAlterShareGroupOffsets)
}

// handleAlterShareGroupOffsets sets the start offsets of a share group without members, and creates the group if necessary.
func (h *groupAPIs) handleAlterShareGroupOffsets(r *request, req *kmsg.AlterShareGroupOffsetsRequest) kmsg.Response {
	resp := kmsg.NewPtrAlterShareGroupOffsetsResponse()
	if resp.ErrorCode, resp.ErrorMessage = h.shareGroupsOff(); resp.ErrorCode != 0 {
		return resp
	}
	var resets []share.Reset
	offsets := map[uuid.UUID]map[int32]int64{}
	im := h.image()
	for _, t := range req.Topics {
		topic, out := im.ClientTopic(t.Topic), kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic}
		if topic != nil {
			out.TopicID = topic.ID
		}
		for _, p := range t.Partitions {
			result := checkShareOffset(topic, &p)
			if out.Partitions = append(out.Partitions, result); result.ErrorCode != 0 {
				continue
			}
			if offsets[topic.ID] == nil {
				offsets[topic.ID] = map[int32]int64{}
				resets = append(resets, share.Reset{Topic: share.Topic{ID: topic.ID, Name: topic.Name, Partitions: int32(len(topic.Partitions))},
					Offsets: offsets[topic.ID]})
			}
			offsets[topic.ID][p.Partition] = p.StartOffset
		}
		resp.Topics = append(resp.Topics, out)
	}
	err := h.groups.ResetShareOffsets(r.ctx, req.GroupID, resets)
	change := auditedChange{action: "set-offsets", kind: "group", name: req.GroupID}
	for _, reset := range resets {
		for _, partition := range slices.Sorted(maps.Keys(reset.Offsets)) {
			change.add(groupCode(err), reset.Topic.Name, partition, reset.Offsets[partition])
		}
	}
	h.guard.logChange(r, &change)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage, resp.Topics = groupCode(err), errorText(err), nil
	}
	return resp
}

// checkShareOffset returns the result for a partition whose offset is set or refused. topic may be nil.
func checkShareOffset(topic *metadata.Topic, p *kmsg.AlterShareGroupOffsetsRequestTopicPartition) kmsg.AlterShareGroupOffsetsResponseTopicPartition {
	out := kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition}
	switch {
	case topic == nil || topic.Partition(p.Partition) == nil:
		out.ErrorCode, out.ErrorMessage = kerr.UnknownTopicOrPartition.Code, &kerr.UnknownTopicOrPartition.Description
	case p.StartOffset < share.NoOffset:
		out.ErrorCode, out.ErrorMessage = kerr.InvalidRequest.Code, errorText(fmt.Errorf("start offset %d is negative", p.StartOffset))
	}
	return out
}
