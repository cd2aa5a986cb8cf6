package nemesis

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const (
	writersPatience = time.Minute // for an acknowledgement or a check, on a busy machine
	fillRecordBytes = 64 << 10
)

// Writers has a producer for each partition, so that no partition delays another. Only the test's goroutine calls its methods.
type Writers struct {
	t      *testing.T
	seeds  []string
	every  time.Duration
	ledger *testcluster.Ledger
	topics map[string]int32
	acks   map[string]*Progress // by the name of the partition
	done   sync.WaitGroup

	checking sync.RWMutex // locked by Check, so that the ledger has no record that is newer than what it reads
}

// NewWriters returns writers without topics. Each pauses for every between two records.
func NewWriters(t *testing.T, seeds []string, every time.Duration) *Writers {
	w := &Writers{t: t, seeds: seeds, every: every, ledger: testcluster.NewLedger(), topics: map[string]int32{}, acks: map[string]*Progress{}}
	t.Cleanup(w.done.Wait)
	return w
}

// Write produces to all partitions of a topic with acks=all, one record at a time, until the test ends.
func (w *Writers) Write(topic string, partitions int32) {
	w.t.Helper()
	ctx := w.t.Context()
	w.topics[topic] = partitions
	for p := range partitions {
		c, err := kgo.NewClient(kgo.SeedBrokers(w.seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
			kgo.UnknownTopicRetries(-1), kgo.AlwaysRetryEOF(), kgo.StopProducerOnDataLossDetected(), kgo.DisableClientMetrics(),
			kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }), kgo.MetadataMinAge(100*time.Millisecond),
			kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(time.Second), kgo.DialTimeout(time.Second))
		if err != nil {
			w.t.Fatal(err)
		}
		context.AfterFunc(ctx, c.Close) // fails the record in flight
		acks := NewProgress()
		w.acks[fmt.Sprintf("%s-%d", topic, p)] = acks
		w.done.Go(func() {
			for n := 0; ; n++ {
				record, asked := &kgo.Record{Topic: topic, Partition: p, Value: testcluster.Value(topic, p, n)}, time.Now()
				if err := c.ProduceSync(ctx, record).FirstErr(); err != nil {
					if ctx.Err() == nil {
						w.t.Errorf("produce %s: %v", record.Value, err)
					}
					return
				}
				w.acked(record)
				acks.Ack(asked)
				time.Sleep(w.every)
			}
		})
	}
}

// Fill adds about that many bytes to each partition of a topic that was passed to Write. Check covers them.
func (w *Writers) Fill(topic string, bytes int) {
	w.t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(w.seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(2*fillRecordBytes), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		w.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), writersPatience)
	defer cancel()
	context.AfterFunc(ctx, c.Close) // also fails the records in flight
	var records []*kgo.Record
	padding := make([]byte, fillRecordBytes)
	for p := range w.topics[topic] {
		for n := range bytes / fillRecordBytes {
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Key: padding, Value: testcluster.Value(topic+"+fill", p, n)})
		}
	}
	if err := c.ProduceSync(ctx, records...).FirstErr(); err != nil {
		w.t.Fatalf("fill %s: %v", topic, err)
	}
	for _, r := range records {
		w.acked(r)
	}
}

// Await waits until each partition has acknowledged a record that was sent after a time.
func (w *Writers) Await(after time.Time) error {
	ctx, cancel := context.WithTimeout(w.t.Context(), writersPatience)
	defer cancel()
	for name, acks := range w.acks {
		if _, err := acks.AwaitAsked(ctx, after); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// LongestGap returns the longest time since from in which a partition acknowledged nothing.
func (w *Writers) LongestGap(from time.Time) (longest time.Duration) {
	for _, acks := range w.acks {
		longest = max(longest, acks.LongestGap(from, time.Now()))
	}
	return longest
}

// acked notes an acknowledged record. It waits while Check runs.
func (w *Writers) acked(r *kgo.Record) {
	w.checking.RLock()
	defer w.checking.RUnlock()
	w.ledger.Ack(r)
}

// Check reads all topics with a new consumer, which must receive each acknowledged record once and in order.
func (w *Writers) Check(seed string) {
	w.t.Helper()
	w.checking.Lock()
	defer w.checking.Unlock()
	ctx, cancel := context.WithTimeout(w.t.Context(), writersPatience)
	defer cancel()
	var all []*kgo.Record
	for topic, partitions := range w.topics {
		records, err := testcluster.ReadAll(ctx, seed, topic, partitions)
		if err != nil {
			w.t.Fatalf("read %s: %v", topic, err)
		}
		all = append(all, records...)
	}
	if v := w.ledger.Check(all); !v.OK() || v.Acked == 0 {
		w.t.Errorf("%v\n%q", v, v.Examples)
	}
}
