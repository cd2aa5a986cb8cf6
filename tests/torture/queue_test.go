package torture

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/pause"
)

// This file adds a share group (KIP-932) on the main topic to the load; delivery_test.go checks it. One member is franz-go's share consumer, which is
// killed and replaced. The others send their requests themselves, so it is known when each was sent. They ask every node for every partition,
// deposed leaders too.

const (
	queueGroup  = "queue"
	queuePolled = 200 // records in a fetch, at most
	queuePause  = 60 * time.Millisecond
)

func (l *load) share() {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: queueGroup,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")},
			{Name: "share.delivery.count.limit", Value: new("25")}, // so many that no record reaches it
			{Name: "share.record.lock.duration.ms", Value: new("2000")},
		}}}
	resp, err := req.RequestWith(l.ctx, l.client())
	if err == nil {
		err = kerr.ErrorForCode(resp.Resources[0].ErrorCode)
	}
	if err != nil {
		l.t.Fatalf("settings of the share group: %v", err)
	}
	for node := int32(1); node <= extra; node++ {
		f := &fetcher{load: l, client: l.client(), node: node, random: rand.New(rand.NewPCG(l.seed, 9000+uint64(node)))}
		l.done.Go(func() {
			for ; l.ctx.Err() == nil; pause.For(l.ctx, queuePause) {
				f.fetch()
			}
		})
	}
	r := rand.New(rand.NewPCG(l.seed, 9000))
	l.done.Go(func() {
		for l.ctx.Err() == nil {
			l.shareWithLibrary(r)
		}
	})
}

// verdict chooses how to acknowledge a record, and notes it.
func (l *load) verdict(r *rand.Rand, record *kgo.Record) kgo.AckStatus {
	if err := l.ledger.See(record); err != nil {
		l.t.Error(err)
	}
	n := r.IntN(20)
	if n < 2 {
		return kgo.AckRelease
	}
	l.deliveries.finish(record.Partition, record.Offset)
	if n == 2 {
		return kgo.AckReject
	}
	return kgo.AckAccept
}

// shareWithLibrary runs one share consumer, which ends by leaving the group or by being killed.
func (l *load) shareWithLibrary(r *rand.Rand) {
	x := &instance{}
	x.ctx, x.cancel = context.WithCancel(l.ctx)
	defer x.kill()
	var mu sync.Mutex
	failed := map[int32]bool{} // by partition that has a result, since the last poll
	began := time.Now()
	c, err := kgo.NewClient(l.options(kgo.WithContext(x.ctx), kgo.Dialer(x.dial), kgo.ShareGroup(queueGroup), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			mu.Lock()
			defer mu.Unlock()
			for _, result := range results {
				failed[result.Partition] = failed[result.Partition] || result.Err != nil
			}
		}))...)
	if err != nil {
		panic(err) // wrong options
	}
	defer c.Close()
	life, cancel := context.WithTimeout(x.ctx, shortestLife+time.Duration(r.Int64N(int64(longestVisit))))
	defer cancel()
	for ; life.Err() == nil; pause.For(life, queuePause) {
		var finished []*kgo.Record
		c.PollFetches(life).EachRecord(func(record *kgo.Record) {
			l.deliveries.deliver(record.Partition, record.Offset, began)
			status := l.verdict(r, record)
			if record.Ack(status); status != kgo.AckRelease {
				finished = append(finished, record)
			}
		})
		if c.FlushAcks(life) != nil {
			break
		}
		mu.Lock()
		for _, record := range finished {
			if bad, answered := failed[record.Partition]; answered && !bad {
				l.deliveries.confirm(record.Partition, record.Offset, time.Now())
			}
		}
		clear(failed)
		mu.Unlock()
	}
	if r.IntN(2) == 0 {
		x.kill()
	}
}

// fetcher has a share session with one node. It acknowledges the records of each fetch with the next one.
type fetcher struct {
	load   *load
	client *kgo.Client
	random *rand.Rand
	node   int32
	epoch  int32
	acks   [partitions][]kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch // of one offset each
}

func (f *fetcher) request() *kmsg.ShareFetchRequest {
	req := kmsg.NewPtrShareFetchRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch = new(queueGroup), new(fmt.Sprintf("fetcher-%d", f.node)), f.epoch
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.ShareAcquireMode = 100, 1, 1<<20, int8(f.random.IntN(2))
	req.MaxRecords = 1 + f.random.Int32N(queuePolled)
	req.BatchSize = req.MaxRecords
	t := kmsg.ShareFetchRequestTopic{TopicID: f.load.topicID}
	for p, acks := range f.acks {
		t.Partitions = append(t.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: int32(p), AcknowledgementBatches: acks})
	}
	req.Topics = append(req.Topics, t)
	return req
}

func (f *fetcher) fetch() {
	ctx, cancel := context.WithTimeout(f.load.ctx, commitWithin)
	defer cancel()
	req, acks, asked := f.request(), f.acks, time.Now()
	clear(f.acks[:])
	resp, err := req.RequestWith(ctx, brokerOf(f.client, f.node))
	if err != nil || resp.ErrorCode != 0 {
		f.epoch = 0
		pause.For(ctx, 3*queuePause)
		return
	}
	f.epoch++
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			for _, a := range acks[p.Partition] {
				if p.AcknowledgeErrorCode == 0 && a.AcknowledgeTypes[0] != int8(kgo.AckRelease) {
					f.load.deliveries.confirm(p.Partition, a.FirstOffset, time.Now())
				}
			}
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil && !kerr.IsRetriable(err) || f.load.diskFailed(err) {
				f.load.t.Errorf("share fetch of %s-%d from node %d: %v", topic, p.Partition, f.node, err)
			}
			f.receive(&p, asked)
		}
	}
}

// receive decides about the acquired records of a partition. Now and then it lets their locks time out.
func (f *fetcher) receive(p *kmsg.ShareFetchResponseTopicPartition, asked time.Time) {
	decoded, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Topic: topic, Partition: p.Partition},
		&kmsg.FetchResponseTopicPartition{Partition: p.Partition, RecordBatches: p.Records}, kgo.DefaultDecompressor(), nil)
	forget := f.random.IntN(100) == 0
	for _, acquired := range p.AcquiredRecords {
		for offset := acquired.FirstOffset; offset <= acquired.LastOffset; offset++ {
			i := slices.IndexFunc(decoded.Records, func(r *kgo.Record) bool { return r.Offset == offset })
			if i < 0 {
				f.load.t.Errorf("node %d has acquired offset %d of %s-%d, and does not return it (%v)", f.node, offset, topic, p.Partition, decoded.Err)
				return
			}
			if f.load.deliveries.deliver(p.Partition, offset, asked); !forget {
				f.acks[p.Partition] = append(f.acks[p.Partition], kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: offset, LastOffset: offset,
					AcknowledgeTypes: []int8{int8(f.load.verdict(f.random, decoded.Records[i]))}})
			}
		}
	}
}
