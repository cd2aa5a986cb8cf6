package metaclient

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// NextReadable returns the first offset of a span that may hold a record for a consumer, or at least span.End if there is none. It passes
// over what the client library drops without a trace: batches that compaction has emptied and, if committed is set, aborted records. After an
// error, it returns how far it got.
func (c *Client) NextReadable(ctx context.Context, t kadm.TopicDetail, partition int32, span Span, committed bool) (int64, error) {
	opts := kgo.ProcessFetchPartitionOpts{Offset: span.Start, Topic: t.Topic, Partition: partition, KeepControlRecords: true}
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes = 1 << 20
	if committed {
		opts.IsolationLevel, req.IsolationLevel = kgo.ReadCommitted(), 1
	}
	for opts.Offset < span.End {
		part, err := c.fetchPartition(ctx, req, t, partition, opts.Offset)
		if err != nil {
			return opts.Offset, err
		}
		read, next := kgo.ProcessFetchPartition(opts, part, kgo.DefaultDecompressor(), nil)
		switch {
		case len(read.Records) > 0:
			return read.Records[0].Offset, nil
		case read.Err != nil || next <= opts.Offset:
			return opts.Offset, read.Err
		}
		opts.Offset = next
	}
	return opts.Offset, nil
}

// FetchBatches returns the batches of a partition from an offset on, as its leader sends them, without waiting for new ones.
func (c *Client) FetchBatches(ctx context.Context, t kadm.TopicDetail, partition int32, offset int64, maxBytes int32, committed bool) (*kmsg.FetchResponseTopicPartition, error) {
	req := kmsg.NewPtrFetchRequest()
	if req.MaxBytes = maxBytes; committed {
		req.IsolationLevel = 1
	}
	part, err := c.fetchPartition(ctx, req, t, partition, offset)
	if err != nil {
		return nil, err
	}
	return part, kerr.ErrorForCode(part.ErrorCode)
}

var errNoRecord = errors.New("the broker sent no records")

// earliestLocal asks ListOffsets for the first offset on the leader's disk.
const earliestLocal = -4

// fetchPartition sends req for one partition to its leader. The response has up to req.MaxBytes, but at least one batch. It asks again
// while the leader downloads the records from its store.
func (c *Client) fetchPartition(ctx context.Context, req *kmsg.FetchRequest, t kadm.TopicDetail, partition int32, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	for {
		began := time.Now()
		part, err := c.fetchOnce(ctx, req, t, partition, offset)
		if err != nil || part.ErrorCode != 0 || len(part.RecordBatches) > 0 || offset >= part.HighWatermark {
			return part, err
		}
		// A broker that does not know this request has no tiers.
		local, _ := c.listOffsets(ctx, t.Partitions[partition].Leader, map[string][]int32{t.Topic: {partition}}, -1, earliestLocal)
		if offset >= local[t.Topic][partition] {
			return part, ctx.Err()
		}
		time.Sleep(100*time.Millisecond - time.Since(began))
	}
}

func (c *Client) fetchOnce(ctx context.Context, req *kmsg.FetchRequest, t kadm.TopicDetail, partition int32, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	detail, known := t.Partitions[partition]
	if t.Err != nil || !known || detail.Leader < 0 {
		return nil, kerr.LeaderNotAvailable
	}
	part := kmsg.NewFetchRequestTopicPartition()
	part.Partition, part.FetchOffset, part.PartitionMaxBytes = partition, offset, req.MaxBytes
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic, topic.TopicID, topic.Partitions = t.Topic, t.ID, []kmsg.FetchRequestTopicPartition{part}
	req.Topics = []kmsg.FetchRequestTopic{topic}
	resp, err := c.broker(detail.Leader).Request(ctx, req)
	if err != nil {
		return nil, err
	}
	r := resp.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		return nil, err
	}
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return nil, errNoRecord
	}
	return &r.Topics[0].Partitions[0], nil
}
