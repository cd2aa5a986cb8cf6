package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.Key(chronikapi.PartitionChecksum), max: chronikapi.NewPartitionChecksumRequest().MaxVersion(), private: true}, (*nodeAPIs).handlePartitionChecksum)
}

// checksumBytes is roughly how much of a log one request reads. A client that has disconnected is detected between two requests.
const checksumBytes = 32 << 20

// handlePartitionChecksum describes this node's own log of a partition, whether or not it leads. Checksums are computed one at a time, so
// that any number of clients use at most one core and one disk reader.
func (h *nodeAPIs) handlePartitionChecksum(r *request, req *chronikapi.PartitionChecksumRequest) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.PartitionChecksumResponse)
	resp.NodeID = h.nodeID
	fail := func(err error) kmsg.Response {
		resp.ErrorCode, resp.ErrorMessage = errorCode(err), err.Error()
		return resp
	}
	topic := uuid.UUID(req.TopicID)
	t := h.image().TopicByID(topic)
	if t == nil || t.Partition(req.Partition) == nil {
		return fail(kerr.UnknownTopicID)
	}
	if !t.Partition(req.Partition).HasReplica(h.nodeID) {
		return fail(kerr.ReplicaNotAvailable)
	}
	replica := h.replicas.Get(topic, req.Partition)
	if replica == nil || replica.Log() == nil {
		return fail(kerr.KafkaStorageError) // offline: its log could not be opened
	}
	l := replica.Log()
	resp.Leads, resp.LeaderEpoch = replica.Leads(), replica.LeaderEpoch()
	// Read the high watermark first, so that it is never above the end, which is read later.
	resp.HighWatermark, resp.Durable, resp.End, resp.Start = l.HighWatermark(), l.DurableEnd(), l.End(), l.Start()
	points := l.CleanPoints()
	resp.Clean, resp.Verbatim = points.Clean, points.Verbatim
	if req.From < 0 {
		return resp
	}
	select {
	case h.summing <- struct{}{}:
		defer func() { <-h.summing }()
	case <-r.ctx.Done():
		return nil
	}
	if req.Digest { // among gaps, only the checksum of a whole segment shows a wrong offset
		replica.Survey()
	}
	if at, err := h.checksum(resp, req, l); err != nil {
		replica.ReportCorrupt(at, err)
		return fail(err)
	}
	return resp
}

// checksum adds the requested checksum to the response. If it returns an error, at is the offset of the failed read.
func (h *nodeAPIs) checksum(resp *chronikapi.PartitionChecksumResponse, req *chronikapi.PartitionChecksumRequest, l *partition.Log) (at int64, err error) {
	if req.Digest {
		sum, records, next, err := l.DigestSome(req.From, req.To, checksumBytes)
		if err != nil {
			return next, err
		}
		resp.CRC, resp.Batches, resp.Next = req.CRC+int32(uint32(sum)), int64(records), next
		return next, nil
	}
	crc, batches, next, err := l.ChecksumSome(uint32(req.CRC), req.From, req.To, checksumBytes)
	if err != nil {
		return next, err
	}
	resp.CRC, resp.Batches, resp.Next = int32(crc), int64(batches), next
	return next, nil
}
