package metaclient

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ackGap acknowledges an offset that has no record.
const ackGap = 0

// ShareRecord is a record that a member of a share group has acquired.
type ShareRecord struct {
	*kgo.Record
	Deliveries int16         // including this one
	Outcome    kgo.AckStatus // kgo.AckRelease until the caller changes it
}

// acquisition is what one fetch has acquired in one partition.
type acquisition struct {
	sharePartition
	ranges  []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord // sorted
	records []*ShareRecord                                        // sorted
	decoded int64                                                 // below this offset, those without a record are gaps
}

// newAcquisition decodes the acquired records. The batches of a response may contain others too. After an error, it returns the records
// before it.
func newAcquisition(topic string, topicID [16]byte, p *kmsg.ShareFetchResponseTopicPartition) (*acquisition, error) {
	a := &acquisition{sharePartition: sharePartition{topicID, p.Partition}, ranges: p.AcquiredRecords}
	slices.SortFunc(a.ranges, func(x, y kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) int {
		return cmp.Compare(x.FirstOffset, y.FirstOffset)
	})
	read, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: a.ranges[0].FirstOffset, Topic: topic, Partition: p.Partition},
		&kmsg.FetchResponseTopicPartition{Partition: p.Partition, RecordBatches: p.Records}, kgo.DefaultDecompressor(), nil)
	ranges := a.ranges
	for _, r := range read.Records {
		for len(ranges) > 0 && ranges[0].LastOffset < r.Offset {
			ranges = ranges[1:]
		}
		if len(ranges) > 0 && ranges[0].FirstOffset <= r.Offset {
			a.records = append(a.records, &ShareRecord{Record: r, Deliveries: ranges[0].DeliveryCount, Outcome: kgo.AckRelease})
		}
	}
	if read.Err == nil {
		a.decoded = next
	}
	return a, read.Err
}

// acknowledgements returns the outcome of every acquired offset. Offsets that could not be decoded are released.
func (a *acquisition) acknowledgements() (batches []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch) {
	add := func(first, last int64, outcome int8) {
		switch n := len(batches); {
		case first > last:
		case n > 0 && batches[n-1].LastOffset == first-1 && batches[n-1].AcknowledgeTypes[0] == outcome:
			batches[n-1].LastOffset = last
		default:
			batches = append(batches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{FirstOffset: first, LastOffset: last, AcknowledgeTypes: []int8{outcome}})
		}
	}
	addMissing := func(first, last int64) {
		add(first, min(last, a.decoded-1), ackGap)
		add(max(first, a.decoded), last, int8(kgo.AckRelease))
	}
	records := a.records
	for _, r := range a.ranges {
		next := r.FirstOffset
		for ; len(records) > 0 && records[0].Offset <= r.LastOffset; records = records[1:] {
			at := records[0].Offset
			addMissing(next, at-1)
			add(at, at, int8(records[0].Outcome))
			next = at + 1
		}
		addMissing(next, r.LastOffset)
	}
	return batches
}
