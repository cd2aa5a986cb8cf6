package kafkaserver

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

func init() {
	register(&api{key: kmsg.DeleteShareGroupOffsets, min: 0, max: 0, since: metadata.ShareGroupVersion}, (*groupAPIs).handleDeleteShareGroupOffsets)
}

// handleDeleteShareGroupOffsets deletes the state that a share group without members has in topics.
func (h *groupAPIs) handleDeleteShareGroupOffsets(r *request, req *kmsg.DeleteShareGroupOffsetsRequest) kmsg.Response {
	resp := kmsg.NewPtrDeleteShareGroupOffsetsResponse()
	if resp.ErrorCode, resp.ErrorMessage = h.shareGroupsOff(); resp.ErrorCode != 0 {
		return resp
	}
	var ids []uuid.UUID
	im := h.image()
	for _, t := range req.Topics {
		if topic := im.ClientTopic(t.Topic); topic != nil {
			ids = append(ids, topic.ID)
		}
	}
	deleted, err := h.groups.DeleteShareOffsets(r.ctx, req.GroupID, distinct(ids))
	change := auditedChange{action: "delete-offsets", kind: "group", name: req.GroupID}
	for _, id := range ids {
		if err != nil || deleted[id] {
			change.add(groupCode(err), im.LabelOf(id), -1, -1)
		}
	}
	h.guard.logChange(r, &change)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = groupCode(err), errorText(err)
		return resp
	}
	for _, t := range req.Topics {
		out := kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: t.Topic}
		switch topic := im.ClientTopic(t.Topic); {
		case topic == nil:
			out.ErrorCode, out.ErrorMessage = kerr.UnknownTopicOrPartition.Code, &kerr.UnknownTopicOrPartition.Description
		case !deleted[topic.ID]:
			out.ErrorCode, out.ErrorMessage = errorCode(share.ErrNoOffsets), errorText(share.ErrNoOffsets)
		default:
			out.TopicID = topic.ID
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}
