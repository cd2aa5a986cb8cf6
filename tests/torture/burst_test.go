package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const (
	burstPartitions = 3
	burstEvery      = 250 * time.Millisecond
	burstsInARow    = 16 // to one partition
	burstRecords    = 5
	burstBytes      = 75_000
	removeWithin    = time.Minute
)

// bursts are the large records produced to one topic between two rests. They give returning followers much to fetch, and the WAL much to
// recycle. They keep one partition busy at a time, so that its replicas place batches. Every second burst is one small record.
type bursts struct {
	topic  string
	ledger *testcluster.Ledger
}

func (l *load) burst() {
	c := l.producer(kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(5*time.Millisecond))
	r := rand.New(rand.NewPCG(l.seed, 4000))
	large := make([]byte, burstBytes)
	for i := range large {
		large[i] = byte(r.Uint32())
	}
	l.done.Go(func() {
		for i, n := 0, 0; l.ctx.Err() == nil; pause.For(l.ctx, burstEvery) {
			if l.unanswered.Load() > 4*mostUnanswered {
				continue
			}
			l.whileSending(func() {
				b := l.currentBursts()
				p, records, size := int32(i/burstsInARow%burstPartitions), 1, 10
				if i++; i%2 == 1 {
					records, size = burstRecords, burstBytes-r.IntN(burstBytes/2)
				}
				for range records {
					l.produce(c, b.ledger, &kgo.Record{Topic: b.topic, Partition: p, Value: testcluster.Value("burst", p, n),
						Headers: []kgo.RecordHeader{{Key: "padding", Value: large[:size]}}}, func() {})
					n++
				}
			})
		}
	})
}

func (l *load) currentBursts() *bursts {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bursts == nil {
		l.burstTopics++
		l.bursts = &bursts{topic: fmt.Sprintf("burst-%d", l.burstTopics), ledger: testcluster.NewLedger()}
	}
	return l.bursts
}

// nextBursts ends the bursts to the current topic and returns them, or nil if there were none.
func (l *load) nextBursts() *bursts {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.bursts
	l.bursts = nil
	return old
}

// notePlaced asks the nodes how many bytes they have placed since their start.
func (r *run) notePlaced() {
	for _, s := range r.cluster.Nodes {
		if placed, err := s.Metric("chronik_placed_bytes_total"); err == nil { // if none ever answers, the run fails
			r.placed = max(r.placed, int64(placed))
		}
	}
}

// remove deletes a topic.
func (l *load) remove(name string) {
	admin := kadm.NewClient(l.client())
	ctx, cancel := context.WithTimeout(l.ctx, removeWithin)
	defer cancel()
	if err := poll.Retry(ctx, func() error {
		_, err := admin.DeleteTopic(ctx, name)
		return poll.FinalIf(err, errors.Is(err, kerr.UnknownTopicOrPartition))
	}); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		l.t.Errorf("topic %s cannot be deleted: %v", name, err)
	}
}
