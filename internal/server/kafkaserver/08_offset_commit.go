package kafkaserver

import (
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.OffsetCommit, min: 2, max: 10}, (*groupAPIs).handleOffsetCommit)
}

// maxRetention keeps the expiry time within the range of a timestamp.
const maxRetention = 100 * 365 * 24 * time.Hour

// handleOffsetCommit stores offsets. It responds once they are committed to the log.
func (h *groupAPIs) handleOffsetCommit(r *request, req *kmsg.OffsetCommitRequest) kmsg.Response {
	defer func(began time.Time) { h.commitLatency.observe(time.Since(began)) }(time.Now())
	resp := kmsg.NewPtrOffsetCommitResponse()
	instance, err := instanceOf(req.InstanceID)
	commit := group.CommitRequest{Group: req.Group, MemberID: req.MemberID, InstanceID: instance, Generation: req.Generation, Retention: -1, Placed: r.placed,
		BeforeEpochs: r.version < 9}
	if r.version <= 4 && req.RetentionTimeMillis >= 0 {
		commit.Retention = time.Duration(min(req.RetentionTimeMillis, maxRetention.Milliseconds())) * time.Millisecond
	}
	// Only existing partitions are passed to the coordinator; where[i] is the position of the i-th result in the response.
	type place struct{ topic, partition int }
	var where []place
	im := h.image()
	for i := range req.Topics {
		t := &req.Topics[i]
		if len(t.Partitions) == 0 {
			continue
		}
		out := kmsg.NewOffsetCommitResponseTopic()
		out.Topic, out.TopicID = t.Topic, t.TopicID
		topic, unknown := groupedTopic(im, r.version >= 10, t.Topic, t.TopicID)
		for j := range t.Partitions {
			p := &t.Partitions[j]
			outp := kmsg.NewOffsetCommitResponseTopicPartition()
			outp.Partition = p.Partition
			switch {
			case topic == nil:
				outp.ErrorCode = unknown
			case p.Partition < 0 || int(p.Partition) >= len(topic.Partitions):
				outp.ErrorCode = kerr.UnknownTopicOrPartition.Code
			default:
				where = append(where, place{len(resp.Topics), j})
				commit.Offsets = append(commit.Offsets, commitOffset(topic, p))
			}
			out.Partitions = append(out.Partitions, outp)
		}
		resp.Topics = append(resp.Topics, out)
	}
	if len(where) == 0 {
		return resp
	}
	var results []error
	if err == nil {
		results, err = h.groups.Commit(r.ctx, commit)
	}
	reset := auditedChange{action: "set-offsets", kind: "group", name: req.Group, regular: true}
	for i, w := range where {
		code := commitCode(err, r.version)
		if err == nil {
			code = groupCode(results[i])
		}
		resp.Topics[w.topic].Partitions[w.partition].ErrorCode = code
		if o := &commit.Offsets[i]; req.MemberID == "" && req.Generation < 0 {
			reset.add(code, o.Topic, o.Partition, o.Offset)
		}
	}
	h.guard.logChange(r, &reset)
	return resp
}

func commitOffset(topic *metadata.Topic, p *kmsg.OffsetCommitRequestTopicPartition) group.CommitOffset {
	o := group.CommitOffset{Topic: topic.Name, TopicID: topic.ID, Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch}
	if p.Metadata != nil {
		o.Metadata = *p.Metadata
	}
	return o
}

// commitCode returns the code of an error that applies to a whole commit.
func commitCode(err error, version int16) int16 {
	switch {
	case errors.Is(err, group.ErrGroupNotFound) && version < 9: // makes older clients rejoin
		return kerr.IllegalGeneration.Code
	case errors.Is(err, group.ErrRecordTooLarge):
		return kerr.InvalidCommitOffsetSize.Code
	default:
		return groupCode(err)
	}
}

// groupedTopic returns the topic that a request identifies by name or by ID, or nil and the error code if it does not exist.
func groupedTopic(im *metadata.Image, byID bool, name string, id [16]byte) (*metadata.Topic, int16) {
	if byID {
		if t := im.ClientTopicByID(uuid.UUID(id)); t != nil {
			return t, 0
		}
		return nil, kerr.UnknownTopicID.Code
	}
	if t := im.ClientTopic(name); t != nil {
		return t, 0
	}
	return nil, kerr.UnknownTopicOrPartition.Code
}
