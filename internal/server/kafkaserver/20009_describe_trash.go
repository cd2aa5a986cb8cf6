package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.DescribeTrash), private: true}, (*operatorAPIs).describeTrash, (*operatorAPIs).describeTrashResponse)
}

// trashReport is the content of the trash, and the forecast if one was requested.
type trashReport struct {
	topics []controller.TrashedTopic
	risks  []chronikapi.TrashRisk
}

// describeTrash returns the deleted topics that can be restored.
func (h *operatorAPIs) describeTrash(ctx context.Context, req *chronikapi.DescribeTrashRequest) (r trashReport, err error) {
	if r.topics, err = h.controller.DescribeTrash(ctx); err == nil && len(req.Deleting) > 0 {
		r.risks, err = h.controller.ForecastTrash(ctx, req.Deleting, req.Restoring)
	}
	return r, err
}

func (h *operatorAPIs) describeTrashResponse(req *chronikapi.DescribeTrashRequest, r trashReport, err error) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.DescribeTrashResponse)
	resp.ErrorCode, resp.ErrorMessage, resp.NowMs = errorCode(err), messageOf(err), h.clock.Now().UnixMilli()
	resp.DelayMs = h.controller.TrashDelay().Milliseconds()
	resp.Forecast, resp.Risks = err == nil && len(req.Deleting) > 0, r.risks
	for i := range r.topics {
		t := &r.topics[i]
		out := chronikapi.TrashedTopic{TopicID: t.ID, Name: t.FormerName, DeletedMs: t.TrashedMs, DeletedOffset: t.TrashedOffset,
			DeletedBy: h.authorOf(t.TrashedOffset), GoneMs: t.GoneMs,
			Partitions: int32(len(t.Partitions)), Bytes: t.Bytes, StoredBytes: tieredBytes(h.controller.Image(), t.Topic)}
		if now := t.Successor; now != nil {
			out.SuccessorID, out.SuccessorMs, out.SuccessorPartitions = now.ID, now.CreatedMs, int32(len(now.Partitions))
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// tieredBytes returns the size of a topic's tiered records in the store. Those of other topics are only a backup of the replicas.
func tieredBytes(im *metadata.Image, t *metadata.Topic) (total int64) {
	for n := range t.Partitions {
		if h := im.Head(t.ID, int32(n)); h.IsTiered() {
			total += h.Bytes
		}
	}
	return total
}

// authorOf returns the author of a metadata change, or "" if the log no longer contains it or the cluster itself made the change.
func (h *operatorAPIs) authorOf(offset int64) string {
	entries, _, err := h.meta.ReadEntries(offset, 1)
	if err != nil || len(entries) == 0 {
		return ""
	}
	if _, _, by, err := metadata.DecodeEventAt(entries[0].Payload); err == nil && !by.IsCluster() {
		return by.String()
	}
	return ""
}
