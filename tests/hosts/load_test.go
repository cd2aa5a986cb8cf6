package hosts

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/tests/nemesis"
)

const writeEvery = 50 * time.Millisecond

// load has a producer for each partition, so that no partition delays another. Only the test's goroutine calls its methods.
type load struct {
	t      *testing.T
	seeds  []string
	ledger *testcluster.Ledger
	topics map[string]int32
	acks   map[string]*nemesis.Progress // by the name of the partition
	done   sync.WaitGroup

	checking sync.RWMutex // locked by check, so that the ledger has no record that is newer than what it reads
}

func newLoad(t *testing.T, seeds []string) *load {
	l := &load{t: t, seeds: seeds, ledger: testcluster.NewLedger(), topics: map[string]int32{}, acks: map[string]*nemesis.Progress{}}
	t.Cleanup(l.done.Wait)
	return l
}

// write produces to all partitions of a topic with acks=all, one record at a time, until the test ends.
func (l *load) write(topic string, partitions int32) {
	l.t.Helper()
	ctx := l.t.Context()
	l.topics[topic] = partitions
	for p := range partitions {
		c, err := kgo.NewClient(kgo.SeedBrokers(l.seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
			kgo.UnknownTopicRetries(-1), kgo.AlwaysRetryEOF(), kgo.StopProducerOnDataLossDetected(), kgo.DisableClientMetrics(),
			kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }), kgo.MetadataMinAge(100*time.Millisecond),
			kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(time.Second), kgo.DialTimeout(time.Second))
		if err != nil {
			l.t.Fatal(err)
		}
		context.AfterFunc(ctx, c.Close) // fails the record in flight
		acks := nemesis.NewProgress()
		l.acks[fmt.Sprintf("%s-%d", topic, p)] = acks
		l.done.Go(func() {
			for n := 0; ; n++ {
				record, asked := &kgo.Record{Topic: topic, Partition: p, Value: testcluster.Value(topic, p, n)}, time.Now()
				if err := c.ProduceSync(ctx, record).FirstErr(); err != nil {
					if ctx.Err() == nil {
						l.t.Errorf("produce %s: %v", record.Value, err)
					}
					return
				}
				l.acked(record)
				acks.Ack(asked)
				time.Sleep(writeEvery)
			}
		})
	}
}

// await waits until each partition has acknowledged a record that was sent after a time.
func (l *load) await(after time.Time) error {
	ctx, cancel := context.WithTimeout(l.t.Context(), patience)
	defer cancel()
	for name, acks := range l.acks {
		if _, err := acks.AwaitAsked(ctx, after); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// longestGap returns the longest time since from in which a partition acknowledged nothing.
func (l *load) longestGap(from time.Time) (longest time.Duration) {
	for _, acks := range l.acks {
		longest = max(longest, acks.LongestGap(from, time.Now()))
	}
	return longest
}

// acked notes an acknowledged record. It waits while check runs.
func (l *load) acked(r *kgo.Record) {
	l.checking.RLock()
	defer l.checking.RUnlock()
	l.ledger.Ack(r)
}

// check reads all topics with a new consumer, which must receive each acknowledged record once and in order.
func (l *load) check(seed string) {
	l.t.Helper()
	l.checking.Lock()
	defer l.checking.Unlock()
	ctx, cancel := context.WithTimeout(l.t.Context(), patience)
	defer cancel()
	var all []*kgo.Record
	for topic, partitions := range l.topics {
		records, err := testcluster.ReadAll(ctx, seed, topic, partitions)
		if err != nil {
			l.t.Fatalf("read %s: %v", topic, err)
		}
		all = append(all, records...)
	}
	if v := l.ledger.Check(all); !v.OK() || v.Acked == 0 {
		l.t.Errorf("%v\n%q", v, v.Examples)
	}
}
