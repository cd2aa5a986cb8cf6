package failover

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/testkit/stopwatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

const shareStateTopic = "__share_group_state"

type position struct {
	partition int32
	offset    int64
}

// workQueue follows what the consumers of a share group get.
type workQueue struct {
	topic, group string

	mu        sync.Mutex
	delivered map[position]bool
	accepted  map[position]bool // and confirmed
	wrong     []string
}

func (q *workQueue) consume(t *testing.T, c *rig) (stop func()) {
	var failed sync.Map // partitions whose last acknowledgements were not confirmed
	k := c.connect(kgo.ShareGroup(q.group), kgo.ConsumeTopics(q.topic), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			for _, r := range results {
				if r.Err != nil {
					failed.Store(r.Partition, true)
				}
			}
		}))
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			fetches := k.PollFetches(ctx)
			fetches.EachError(func(_ string, partition int32, err error) {
				if partition >= 0 && ctx.Err() == nil {
					q.complain("the application got an error of partition %d: %v", partition, err)
				}
			})
			records := fetches.Records()
			q.deliver(records)
			k.MarkAcks(kgo.AckAccept, records...)
			if k.FlushAcks(ctx) == nil {
				q.confirm(records, &failed)
			}
			failed.Clear()
		}
	})
	stop = sync.OnceFunc(func() { cancel(); running.Wait(); k.Close() })
	t.Cleanup(stop)
	return stop
}

func (q *workQueue) complain(format string, args ...any) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.wrong = append(q.wrong, fmt.Sprintf(format, args...))
}

func (q *workQueue) deliver(records []*kgo.Record) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, r := range records {
		at := position{r.Partition, r.Offset}
		if q.delivered[at] = true; q.accepted[at] {
			q.wrong = append(q.wrong, fmt.Sprintf("%+v was delivered after its acceptance was confirmed", at))
		}
	}
}

func (q *workQueue) confirm(records []*kgo.Record, failed *sync.Map) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, r := range records {
		if _, unknown := failed.Load(r.Partition); !unknown {
			q.accepted[position{r.Partition, r.Offset}] = true
		}
	}
}

// work produces ten records to each partition, and waits until all records so far have been delivered and one more has been accepted.
func (q *workQueue) work(t *testing.T, producer *kgo.Client, partitions int32, ends map[int32]int64) time.Duration {
	t.Helper()
	var records []*kgo.Record
	for i := range 10 * partitions {
		records = append(records, &kgo.Record{Topic: q.topic, Partition: i % partitions, Value: []byte("job")})
	}
	began := time.Now()
	if err := producer.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for _, r := range records {
		ends[r.Partition] = max(ends[r.Partition], r.Offset+1)
	}
	until(t, "all records are delivered", func(context.Context) bool {
		q.mu.Lock()
		defer q.mu.Unlock()
		var all int64
		accepted := false
		for partition, end := range ends {
			all, accepted = all+end, accepted || q.accepted[position{partition, end - 1}]
		}
		return int64(len(q.delivered)) == all && accepted
	})
	return time.Since(began)
}

// shareGroupSurvives checks that a share group loses no record and gets none again after its acceptance, when the leader of a partition dies,
// when its share coordinator dies, and when a node hands its partitions over.
func shareGroupSurvives(t *testing.T, c *rig) {
	const partitions = 3
	q := &workQueue{topic: "jobs", group: "g-shares", delivered: map[position]bool{}, accepted: map[position]bool{}}
	c.topic(t, q.topic, partitions)
	c.readFromTheStart(t, q.group)
	producer, ends := c.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner())), map[int32]int64{}
	stops := []func(){q.consume(t, c), q.consume(t, c)}
	q.work(t, producer, partitions, ends)
	faults := []struct {
		what   string
		victim func() int32
		end    func(node int32)
	}{
		{"kill of a share coordinator", func() int32 { return c.shareCoordinator(t, q) }, c.kill},
		{"kill of a leader", func() int32 { return c.leader(t, q.topic, 0) }, c.kill},
		{"stop of a leader", func() int32 { return c.leader(t, q.topic, 0) }, func(node int32) { _ = c.Nodes[node-1].Stop() }},
	}
	for n := range kills(t, len(faults)) {
		fault := faults[n%len(faults)]
		c.whole(t, q.topic, groupsTopic, shareStateTopic)
		victim := fault.victim()
		var ending sync.WaitGroup
		ending.Go(func() { fault.end(victim) })
		took := q.work(t, producer, partitions, ends)
		ending.Wait()
		took += q.work(t, producer, partitions, ends)
		t.Logf("%s, node %d: all records were delivered after %v", fault.what, victim, took)
		stopwatch.Limit(t, "the delivery after the "+fault.what, took, quickly)
		c.restart(t, victim)
	}
	for _, stop := range stops {
		stop()
	}
	for _, text := range q.wrong[:min(len(q.wrong), 10)] {
		t.Error(text)
	}
}

func (c *rig) readFromTheStart(t *testing.T, group string) {
	t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}}}}
	resp, err := req.RequestWith(t.Context(), c.client(t))
	if err == nil {
		err = kerr.ErrorForCode(resp.Resources[0].ErrorCode)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// shareCoordinator returns the share coordinator of partition 0.
func (c *rig) shareCoordinator(t *testing.T, q *workQueue) (node int32) {
	t.Helper()
	until(t, "the share partition has a coordinator", func(ctx context.Context) bool {
		m, err := c.admin.Metadata(ctx, q.topic)
		if err != nil {
			return false
		}
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.CoordinatorType, req.CoordinatorKeys = 2, []string{fmt.Sprintf("%s:%s:0", q.group, uuid.UUID(m.Topics[q.topic].ID))}
		k := c.connect()
		defer k.Close()
		resp, err := req.RequestWith(ctx, k)
		if err != nil || len(resp.Coordinators) != 1 || resp.Coordinators[0].ErrorCode != 0 {
			return false
		}
		node = resp.Coordinators[0].NodeID
		return true
	})
	return node
}
