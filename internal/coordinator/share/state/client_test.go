package state

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/coordinator/statelog/statelogtest"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// cluster is two nodes that share a log with two partitions. Tests use the client of node 1.
type cluster struct {
	*Client
	t        *testing.T
	log      *statelogtest.Log
	im       atomic.Pointer[metadata.Image]
	nodes    map[int32]*Client
	handlers map[int32]peer.CallHandler
	epoch    int32

	calls, bytes atomic.Int64
	lose         atomic.Bool // responses
}

type mesh struct {
	c    *cluster
	node int32
}

func (m mesh) Handle(_ peer.Method, fn peer.CallHandler) { m.c.handlers[m.node] = fn }

func (m mesh) Call(ctx context.Context, node int32, _ peer.Method, payload []byte) ([]byte, error) {
	m.c.calls.Add(1)
	m.c.bytes.Add(int64(len(payload)))
	time.Sleep(time.Millisecond)
	response, err := m.c.handlers[node](ctx, nil, payload)
	if m.c.lose.Load() {
		return nil, peer.ErrUnknown
	}
	return response, err
}

func withCluster(t *testing.T, fn func(t *testing.T, c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, log: statelogtest.NewLog(time.Millisecond), nodes: map[int32]*Client{}, handlers: map[int32]peer.CallHandler{}}
		c.publish(true)
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		for _, id := range []int32{1, 2} {
			n := &Client{NodeID: id, Coordinator: New(Options{Log: c.log, Image: c.im.Load, UpdatesPerSnapshot: 500}), Image: c.im.Load, Mesh: mesh{c, id}}
			n.Serve()
			c.nodes[id] = n
			running.Go(func() { _ = n.Coordinator.Run(ctx) })
		}
		c.Client = c.nodes[1]
		fn(t, c)
		cancel()
		running.Wait()
		time.Sleep(time.Minute) // calls in flight
	})
}

// publish sets the metadata: the topic of jobs, and TopicName if its partitions have leaders.
func (c *cluster) publish(internal bool, leaders ...int32) {
	events := []metadata.Event{
		&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.ShareGroupVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}, {NodeID: 2, DiskID: uuid.UUID{2}}}},
		&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: 1, Incarnation: uuid.UUID{1}, DiskID: uuid.UUID{1}},
		&metadata.BrokerRegistered{BrokerID: 2, BrokerEpoch: 2, Incarnation: uuid.UUID{2}, DiskID: uuid.UUID{2}},
		&metadata.TopicCreated{Name: "jobs", TopicID: jobs.Topic, Partitions: []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}}}
	if len(leaders) > 0 {
		created := &metadata.TopicCreated{Name: TopicName, TopicID: uuid.UUID{9}, Internal: internal}
		for _, id := range leaders {
			created.Partitions = append(created.Partitions, metadata.PartitionState{Replicas: []int32{id}, ISR: []int32{id}, Leader: id})
		}
		events = append(events, created)
	}
	b := metadata.NewBatch(metadata.Empty())
	for i, ev := range events {
		if err := b.Apply(int64(i), ev); err != nil {
			c.t.Fatal(err)
		}
	}
	im, _ := b.Done()
	c.im.Store(im)
}

// lead gives the partitions new leaders. The old ones are not notified.
func (c *cluster) lead(leaders ...int32) {
	c.epoch++
	for n, id := range leaders {
		c.log.Lead(int32(n), c.epoch)
		c.nodes[id].Coordinator.SetPartitions(int32(len(leaders)))
		c.nodes[id].Coordinator.Elected(int32(n), c.epoch)
	}
	c.publish(true, leaders...)
	synctest.Wait()
}

// all sends a request for each of the first n partitions.
func (c *cluster) all(n int, q Request) []Result {
	c.t.Helper()
	requests := slices.Repeat([]Request{q}, n)
	for i := range requests {
		requests[i].Partition = int32(i)
	}
	results := c.Do(c.t.Context(), requests)
	for i, r := range results {
		if r.Err != nil {
			c.t.Fatalf("partition %d: %v", i, r.Err)
		}
	}
	return results
}

func TestRequestsShareCalls(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		const n = 2000
		c.lead(1, 2)
		c.all(n, initialize(OpInitialize, 1, 0))
		if calls, bytes := c.calls.Load(), c.bytes.Load(); calls > 3 || bytes > 10*n/2 {
			t.Errorf("%d calls with %d bytes", calls, bytes)
		}
		c.all(n, read(1))
		c.calls.Store(0)
		var writers sync.WaitGroup
		for i := range int64(n) {
			writers.Go(func() {
				if err := c.Write(t.Context(), Key{jobs.Group, jobs.Topic, int32(i)}, 1, 1, i, []queue.Range{accepted(i+1, i+2)}); err != nil {
					t.Error(err)
				}
			})
		}
		if writers.Wait(); c.calls.Load() > 2*maxCalls {
			t.Errorf("%d calls", c.calls.Load())
		}
		for i, r := range c.all(n, read(1)) {
			if at := int64(i); r.Start != at || r.Completed != 2 || !slices.Equal(r.Ranges, []queue.Range{accepted(at+1, at+2)}) {
				t.Fatalf("partition %d: %+v", i, r)
			}
		}
	})
}

func TestRetriesAcrossAChangeOfCoordinator(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.lead(2, 2)
		c.all(4, initialize(OpInitialize, 1, 0))
		c.all(4, read(1))
		if r := c.Do(t.Context(), []Request{initialize(OpReset, 0, 0)})[0]; !errors.Is(r.Err, ErrStateEpoch) || r.StateEpoch != 1 {
			t.Errorf("the refusal of another node: %+v", r)
		}
		c.lose.Store(true)
		if err := c.Write(t.Context(), jobs, 1, 1, 5, nil); !statelog.Retriable(err) {
			t.Errorf("without a response: %v", err)
		}
		time.AfterFunc(time.Second, func() { c.lead(1, 1) })
		c.all(4, write(1, 1, 7))
		if st, err := c.Read(t.Context(), jobs, 2); st.Start != 7 || err != nil {
			t.Errorf("%+v, %v", st, err)
		}
	})
}

// A coordinator that may be deposed answers nothing from its memory (D1).
func TestAnswersNeedAConfirmedLeadership(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.lead(1, 2)
		c.all(4, initialize(OpInitialize, 1, 0))
		c.all(4, read(1))
		c.log.Set(func(f *statelogtest.Faults) { f.CutOff = true })
		for i, r := range c.Do(t.Context(), []Request{read(1), read(0), write(1, 1, NoOffset), {Op: OpSummary, Key: jobs}}) {
			if !errors.Is(r.Err, statelog.ErrNotCoordinator) {
				t.Errorf("request %d: %+v", i, r)
			}
		}
	})
}

func TestStalledPartitionDelaysNoOther(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.log.Set(func(f *statelogtest.Faults) { f.Short = map[int32]chan struct{}{0: make(chan struct{})} })
		c.lead(2, 2)
		var callers sync.WaitGroup
		for i := range int32(20) {
			callers.Go(func() {
				q, began := initialize(OpInitialize, 1, 0), time.Now()
				q.Partition = i
				err := c.Do(t.Context(), []Request{q})[0].Err
				if stalled := statelog.PartitionOf(q.Key.String(), 2) == 0; stalled != statelog.Retriable(err) || !stalled && time.Since(began) > firstWait {
					t.Errorf("partition %d: %v after %v", i, err, time.Since(began))
				}
			})
		}
		callers.Wait()
	})
}

func TestSlowLogIsAwaited(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.lead(1, 2)
		c.log.Set(func(f *statelogtest.Faults) { f.Delay = 3 * time.Second })
		c.all(4, initialize(OpInitialize, 1, 0))
		if _, end := c.log.Range(0); end != 2 {
			t.Errorf("two requests have appended %d records", end)
		}
	})
}

// D11.
func TestStateFollowsItsTopic(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.lead(1, 2)
		c.all(4, initialize(OpInitialize, 1, 0))
		after := func(ev metadata.Event) error {
			b := metadata.NewBatch(c.im.Load())
			if err := b.Apply(c.im.Load().Offset()+1, ev); err != nil {
				t.Fatal(err)
			}
			im, _ := b.Done()
			c.im.Store(im)
			time.Sleep(2 * time.Minute)
			_, err := c.Read(t.Context(), jobs, 1)
			return err
		}
		if err := after(&metadata.TopicTrashed{Name: "jobs", TopicID: jobs.Topic, TrashName: metadata.TrashName(jobs.Topic), TimestampMs: 1}); err != nil {
			t.Errorf("in the trash: %v", err)
		}
		if err := after(&metadata.TopicDeleted{Name: metadata.TrashName(jobs.Topic), TopicID: jobs.Topic}); !errors.Is(err, ErrNotInitialized) {
			t.Errorf("deleted for good: %v", err)
		}
	})
}

// D13.
func TestForeignTopic(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.lead(1)
		c.publish(false, 1)
		err := c.Do(t.Context(), []Request{initialize(OpInitialize, 1, 0)})[0].Err
		if _, end := c.log.Range(0); !errors.Is(err, ErrForeignTopic) || end != 0 {
			t.Errorf("%v, and the topic has %d records", err, end)
		}
	})
}

func TestTopicIsCreatedOnFirstUse(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		created := 0
		c.CreateWith(func(context.Context) error {
			if created++; created == 1 {
				return errors.New("no controller")
			}
			c.lead(1, 2)
			return nil
		})
		c.all(4, initialize(OpInitialize, 1, 0))
		if r := c.Do(t.Context(), []Request{{Op: OpInitialize, Key: Key{"g", uuid.UUID{7}, 0}}})[0]; !errors.Is(r.Err, ErrUnknownTopic) || created != 2 {
			t.Errorf("created %d times; an unknown topic: %+v", created, r)
		}
	})
}

// With 10,000 share partitions, requests wait longer for the machine than firstWait. They must not
// be applied and then reported as unavailable, because their retries keep the queue full.
func TestTimeInTheQueueCausesNoRetry(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.lead(1)
		c.all(1, initialize(OpInitialize, 1, 0))
		c.all(1, read(1))
		occupy := func(d time.Duration) {
			gate := c.Coordinator.gate(0)
			gate <- struct{}{}
			time.AfterFunc(d, func() { <-gate })
		}
		request := write(1, 1, 5)
		request.Partition = 0
		occupy(10 * firstWait)
		if err := c.Coordinator.do(t.Context(), firstWait, []Request{request})[0].Err; err != nil {
			t.Fatalf("a request that has waited in the queue: %v", err)
		}

		request.Start = 9
		occupy(2 * defaultTimeout)
		if err := c.Do(t.Context(), []Request{request})[0].Err; !statelog.Retriable(err) {
			t.Fatalf("a request whose time has ended in the queue: %v", err)
		}
		time.Sleep(2 * defaultTimeout)
		if start := c.all(1, read(1))[0].State.Start; start != 5 {
			t.Errorf("the start offset is %d: a request was applied after its caller had given up", start)
		}
	})
}
