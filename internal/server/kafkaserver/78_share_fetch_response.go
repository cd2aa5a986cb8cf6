package kafkaserver

import (
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// sharePartitionBytes is about what a partition takes in a response without its records; acquiredRangeBytes is exact.
const (
	sharePartitionBytes = 64
	acquiredRangeBytes  = 19
)

// sharePart is one partition of a response.
type sharePart struct {
	share.Delivery
	ackErr error
}

// encode encodes the response, and counts its errors and records.
func (f *shareFetcher) encode(throttleMs int32, refusal error) *buffer {
	resp := kmsg.ShareFetchResponse{Version: f.r.version, ThrottleMillis: throttleMs, ErrorCode: f.code(refusal), ErrorMessage: shareErrorText(refusal),
		AcquisitionLockTimeoutMillis: milliseconds(f.result.LockDuration)}
	size := f.sent + 256
	if refusal == nil {
		hints := shareHints{s: f.s}
		for _, p := range f.parts() {
			if n := len(resp.Topics); n == 0 || resp.Topics[n-1].TopicID != p.Topic {
				resp.Topics = append(resp.Topics, kmsg.ShareFetchResponseTopic{TopicID: p.Topic})
			}
			t := &resp.Topics[len(resp.Topics)-1]
			t.Partitions = append(t.Partitions, f.partition(&p, &hints))
			if topic := f.s.image().ClientTopicByID(p.Topic); topic != nil && len(p.Records) > 0 {
				f.r.conn.meter.Records(topic.Name, 0, len(p.Records))
			}
			size += sharePartitionBytes + acquiredRangeBytes*len(p.Acquired)
		}
		for _, e := range hints.endpoints(f.r) {
			resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareFetchResponseNodeEndpoint{NodeID: e.id, Host: e.host, Port: e.port, Rack: e.rack})
		}
	}
	buf := getBuffer(size)
	buf.b = finishFrame(resp.AppendTo(appendResponseHeader(buf.b, f.r.corrID, true)))
	return buf
}

// parts returns the partitions of the response in order: those with records, errors or acknowledgements. As in Kafka, the response that opens a
// session has all of its partitions.
func (f *shareFetcher) parts() []sharePart {
	parts := make([]sharePart, 0, len(f.result.Deliveries)+len(f.ask.Acks))
	for _, d := range f.result.Deliveries {
		parts = append(parts, sharePart{Delivery: d})
	}
	for _, a := range f.ask.Acks {
		parts = append(parts, sharePart{share.Delivery{TopicPartition: a.TopicPartition}, a.Err})
	}
	if f.ask.Epoch == share.OpenEpoch {
		for _, id := range f.ask.Partitions {
			parts = append(parts, sharePart{Delivery: share.Delivery{TopicPartition: id}})
		}
	}
	slices.SortStableFunc(parts, func(a, b sharePart) int { return compareSharePartitions(a.TopicPartition, b.TopicPartition) })
	merged := parts[:0]
	for _, p := range parts {
		if n := len(merged) - 1; n >= 0 && merged[n].TopicPartition == p.TopicPartition {
			merged[n].ackErr = p.ackErr // the delivery came first
		} else {
			merged = append(merged, p)
		}
	}
	return merged
}

func (f *shareFetcher) partition(p *sharePart, hints *shareHints) kmsg.ShareFetchResponseTopicPartition {
	out := kmsg.ShareFetchResponseTopicPartition{Partition: p.Partition, Records: p.Records,
		ErrorCode: f.code(p.Err), ErrorMessage: shareErrorText(p.Err), AcknowledgeErrorCode: f.code(p.ackErr), AcknowledgeErrorMessage: shareErrorText(p.ackErr)}
	if out.Records == nil {
		out.Records = []byte{} // librdkafka refuses null
	}
	code := out.ErrorCode
	if code == 0 {
		code = out.AcknowledgeErrorCode
	}
	out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = hints.leader(p.TopicPartition, code)
	for _, a := range p.Acquired {
		out.AcquiredRecords = append(out.AcquiredRecords, kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{FirstOffset: a.First, LastOffset: a.Last, DeliveryCount: a.Deliveries})
	}
	return out
}

// code returns the code of an error in the response, and counts it.
func (f *shareFetcher) code(err error) int16 {
	code := errorCode(err)
	f.s.stats.errors.count(f.r.conn, int16(kmsg.ShareFetch), code)
	return code
}
