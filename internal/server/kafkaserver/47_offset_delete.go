package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.OffsetDelete, min: 0, max: 0}, (*groupAPIs).handleOffsetDelete)
}

// handleOffsetDelete deletes committed offsets of topics to which the group is not subscribed.
func (h *groupAPIs) handleOffsetDelete(r *request, req *kmsg.OffsetDeleteRequest) kmsg.Response {
	resp := kmsg.NewPtrOffsetDeleteResponse()
	var asked []group.TopicPartitions
	var where [][]*int16 // the error codes in the response that belong to asked
	im := h.image()
	for i := range req.Topics {
		t := &req.Topics[i]
		if len(t.Partitions) == 0 {
			continue
		}
		out := kmsg.NewOffsetDeleteResponseTopic()
		out.Topic, out.Partitions = t.Topic, make([]kmsg.OffsetDeleteResponseTopicPartition, len(t.Partitions))
		topic, ask, places := im.ClientTopic(t.Topic), group.TopicPartitions{Topic: t.Topic}, []*int16(nil)
		for j, p := range t.Partitions {
			outp := &out.Partitions[j]
			outp.Partition = p.Partition
			if topic == nil || p.Partition < 0 || int(p.Partition) >= len(topic.Partitions) {
				outp.ErrorCode = kerr.UnknownTopicOrPartition.Code
				continue
			}
			ask.TopicID, ask.Partitions = topic.ID, append(ask.Partitions, p.Partition)
			places = append(places, &outp.ErrorCode)
		}
		if len(places) > 0 {
			asked, where = append(asked, ask), append(where, places)
		}
		resp.Topics = append(resp.Topics, out)
	}
	results, err := h.groups.DeleteOffsets(r.ctx, req.Group, asked)
	change := auditedChange{action: "delete-offsets", kind: "group", name: req.Group}
	for i, t := range asked {
		for j, partition := range t.Partitions {
			if *where[i][j] = groupCode(err); err == nil {
				*where[i][j] = groupCode(results[i][j])
			}
			change.add(*where[i][j], t.Topic, partition, -1)
		}
	}
	h.guard.logChange(r, &change)
	if err != nil {
		resp.ErrorCode, resp.Topics = groupCode(err), nil
	}
	return resp
}
