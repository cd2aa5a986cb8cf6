package replica

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/uuid"
)

// cluster is an image that the test controls, and the set that follows it.
type cluster struct {
	t     *testing.T
	set   *Set
	store *partition.Store
	fs    *vfs.Faulty
	im    *metadata.Image
	hold  atomic.Pointer[chan struct{}] // syncs of the WAL wait for it
}

var me = uuid.UUID{1}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{t: t, fs: vfs.NewFaulty(vfs.NewMem()), im: metadata.Empty()}
	c.fs.Before = func(op vfs.Op, path string) {
		if hold := c.hold.Load(); hold != nil && op == vfs.OpSync && strings.Contains(filepath.ToSlash(path), "/wal") {
			<-*hold
		}
	}
	c.open()
	c.apply(&metadata.ClusterFounded{ClusterID: "c", TimestampMs: 1, MetadataVersion: 1, Founders: []metadata.Voter{{NodeID: 1, DiskID: me}}})
	c.register(uuid.UUID{1, 1})
	return c
}

func (c *cluster) open() {
	c.t.Helper()
	store, err := partition.OpenStore(partition.StoreOptions{FS: c.fs, Dir: "d", Logger: slog.New(slog.DiscardHandler),
		WAL: wal.Options{SlotBytes: 1 << 20, ZeroStep: 1 << 20, MaxBytes: 16 << 20, SealAfter: -1, OnFatal: func(err error) { c.t.Error(err) }}})
	if err != nil {
		c.t.Fatal(err)
	}
	c.store = store
	c.t.Cleanup(func() { _ = store.Close() })
	c.set = NewSet(Options{NodeID: 1, Incarnation: uuid.UUID{1, 1}, Store: store, Logger: slog.New(slog.DiscardHandler)})
}

// apply commits a change and applies it.
func (c *cluster) apply(events ...metadata.Event) {
	c.t.Helper()
	b := metadata.NewBatch(c.im)
	for i, e := range events {
		if err := b.Apply(c.im.Offset()+1+int64(i), e); err != nil {
			c.t.Fatal(err)
		}
	}
	old := c.im
	var d *metadata.Delta
	c.im, d = b.Done()
	c.set.Apply(old, c.im, d)
}

func (c *cluster) register(incarnation uuid.UUID) {
	c.t.Helper()
	c.apply(&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: c.im.Offset() + 1, Incarnation: incarnation, DiskID: me})
}

func (c *cluster) topic(name string, id byte, p metadata.PartitionState) *Replica {
	c.t.Helper()
	c.apply(&metadata.TopicCreated{Name: name, TopicID: uuid.UUID{id}, TimestampMs: 1, Partitions: []metadata.PartitionState{p}})
	return c.set.Get(uuid.UUID{id}, 0)
}

// led is a partition whose only replica is this node.
var led = metadata.PartitionState{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}

func batch(n int) []byte {
	b := recordbatch.NewBuilder()
	for range n {
		b.Append(1, nil, []byte("value"))
	}
	out, err := b.Build(recordbatch.None)
	if err != nil {
		panic(err)
	}
	return out
}

// append appends a batch and returns a channel that receives the outcome of its wait.
func (c *cluster) append(r *Replica, n int, all bool) (base int64, done chan error) {
	c.t.Helper()
	b := batch(n)
	info, err := recordbatch.Validate(b, recordbatch.Limits{})
	if err != nil {
		c.t.Fatal(err)
	}
	res, epoch, err := r.Append(b, info, time.Now().UnixMilli(), all)
	if err != nil {
		c.t.Fatal(err)
	}
	done = make(chan error, 1)
	w := &Waiter{Done: DoneFunc(func(_ *Waiter, err error) { done <- err })}
	r.Await(w, epoch, res.LastOffset+1, all, time.Now().Add(time.Minute).UnixMilli())
	return res.BaseOffset, done
}

func (c *cluster) shut() (open func()) {
	hold := make(chan struct{})
	c.hold.Store(&hold)
	return func() {
		c.hold.Store(nil)
		close(hold)
	}
}

func outcome(t *testing.T, done chan error) error {
	t.Helper()
	select {
	case err := <-done:
		return err
	case <-time.After(30 * time.Second):
		t.Fatal("no outcome")
		return nil
	}
}

// Nothing is committed before its sync. Afterwards the high watermark has advanced, and every waiter is
// called once.
func TestCommitFollowsSync(t *testing.T) {
	c := newCluster(t)
	r := c.topic("t", 7, led)
	if !r.Leads() || r.LeaderEpoch() != 0 {
		t.Fatalf("leads %v in epoch %d", r.Leads(), r.LeaderEpoch())
	}
	open := c.shut()
	var waits []chan error
	for i := range 20 {
		_, done := c.append(r, 1+i%3, i%2 == 0)
		waits = append(waits, done)
	}
	time.Sleep(20 * time.Millisecond)
	if r.HighWatermark() != 0 {
		t.Errorf("high watermark %d before the sync", r.HighWatermark())
	}
	for i, done := range waits {
		select {
		case err := <-done:
			t.Errorf("waiter %d called before the sync: %v", i, err)
		default:
		}
	}
	open()
	for i, done := range waits {
		if err := outcome(t, done); err != nil {
			t.Errorf("waiter %d: %v", i, err)
		}
	}
	if r.HighWatermark() != r.End() {
		t.Errorf("high watermark %d, end %d", r.HighWatermark(), r.End())
	}
}

// A change of the leader epoch ends the waits of the old epoch with a retriable error (R5), and appends of
// the old epoch are refused. This also applies if the leader is the same, but another one may have led in
// between; see TestWaitsContinueInTheNextEpoch.
func TestLeaderEpochEndsWaits(t *testing.T) {
	for name, ev := range map[string]*metadata.SetLeader{
		"lost":      {Name: "t", TopicID: uuid.UUID{7}, Leader: metadata.NoLeader, LeaderEpoch: 1},
		"same node": {Name: "t", TopicID: uuid.UUID{7}, Leader: 1, LeaderEpoch: 2},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			r := c.topic("t", 7, led)
			open := c.shut()
			defer open()
			_, done := c.append(r, 1, true)
			ev.ISR, ev.PartitionEpoch = []int32{1}, 1
			c.apply(ev)
			if err := outcome(t, done); !errors.Is(err, ErrNotLeader) {
				t.Errorf("the wait of epoch 0 ended with %v", err)
			}
			late := make(chan error, 1)
			r.Await(&Waiter{Done: DoneFunc(func(_ *Waiter, err error) { late <- err })}, 0, 1, true, 0)
			if err := outcome(t, late); !errors.Is(err, ErrNotLeader) {
				t.Errorf("a wait of epoch 0 begun afterwards ended with %v", err)
			}
			if err := r.CheckLeader(0); !errors.Is(err, ErrFencedLeaderEpoch) {
				t.Errorf("epoch 0: %v", err)
			}
			if err := r.CheckLeader(3); !errors.Is(err, ErrUnknownLeaderEpoch) {
				t.Errorf("epoch 3: %v", err)
			}
			if want := ev.Leader == 1; r.Leads() != want {
				t.Errorf("leads %v, want %v", r.Leads(), want)
			}
			if err := r.AppendInternal(batch(1), 0, func(error) { t.Error("called") }); !errors.Is(err, ErrNotLeader) {
				t.Errorf("append in epoch 0: %v", err)
			}
		})
	}
}

// A process leads nothing before the image shows its own registration, and nothing after another incarnation
// has registered (R7).
func TestIncarnationGatesLeading(t *testing.T) {
	c := newCluster(t)
	r := c.topic("t", 7, led)
	c.register(uuid.UUID{9, 9})
	if r.Leads() {
		t.Error("leads for another incarnation")
	}
	if _, _, err := r.Append(batch(1), recordbatch.Info{}, 1, false); !errors.Is(err, ErrNotLeader) {
		t.Errorf("append: %v", err)
	}
}

// A wait ends at its deadline, not before.
func TestWaitsExpire(t *testing.T) {
	c := newCluster(t)
	r := c.topic("t", 7, led)
	open := c.shut()
	_, long := c.append(r, 1, true)
	short := make(chan error, 1)
	r.Await(&Waiter{Done: DoneFunc(func(_ *Waiter, err error) { short <- err })}, 0, 1, true, 1000)
	r.expire(999)
	select {
	case err := <-short:
		t.Fatalf("expired early: %v", err)
	default:
	}
	r.expire(1000)
	if err := outcome(t, short); !errors.Is(err, ErrTimeout) {
		t.Error(err)
	}
	open()
	if err := outcome(t, long); err != nil {
		t.Error(err)
	}
}

// A topic's log is dropped only because of a tombstone for its id: not because an image lacks the topic, and
// not because of a topic with the same name.
func TestLogsGoOnlyByTombstone(t *testing.T) {
	c := newCluster(t)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = c.set.Run(ctx) })
	old := c.topic("t", 7, led)
	_, done := c.append(old, 1, true)
	if err := outcome(t, done); err != nil {
		t.Fatal(err)
	}
	watcher := NewFetchWaiter()
	watcher.Watch([]*Replica{old, nil})
	c.apply(&metadata.TopicDeleted{Name: "t", TopicID: uuid.UUID{7}, TimestampMs: 2})
	select {
	case <-watcher.C:
	case <-time.After(30 * time.Second):
		t.Error("a fetch on a deleted topic is not woken")
	}
	watcher.Stop()
	fresh := c.topic("t", 8, led)
	if fresh == old || fresh.End() != 0 || c.set.Get(uuid.UUID{7}, 0) != nil {
		t.Errorf("the topic created again has end %d", fresh.End())
	}
	poll.True(t, 30*time.Second, "the deleted topic's log to be dropped", func() bool { return c.store.Get(partition.ID{Topic: uuid.UUID{7}}) == nil })
	cancel()
	wg.Wait()
	// Restart with an image that has neither topic nor tombstone for a log: the log remains.
	if err := c.store.Close(); err != nil {
		t.Fatal(err)
	}
	c.open()
	if err := c.set.Load(metadata.Empty()); err != nil {
		t.Fatal(err)
	}
	if c.store.Get(partition.ID{Topic: uuid.UUID{8}}) == nil || len(c.set.drops) != 0 {
		t.Error("a log that the image does not know was dropped")
	}
}

// The image at start may be older than the end of the metadata log. Topics that it lacks yet are neither
// reported as unknown nor forgotten: a topic that is created and deleted in one step is dropped like any
// other.
func TestImageBehindTheLogsAtStart(t *testing.T) {
	c := newCluster(t)
	before := c.im
	c.topic("gone", 7, led)
	c.topic("kept", 8, led)
	if err := c.store.Close(); err != nil {
		t.Fatal(err)
	}
	c.open()
	var said bytes.Buffer
	c.set.log = slog.New(slog.NewTextHandler(&said, nil))
	c.set.o.Incarnation = uuid.UUID{2, 2}
	c.im = before
	if err := c.set.Load(c.im); err != nil {
		t.Fatal(err)
	}
	c.apply(&metadata.TopicCreated{Name: "gone", TopicID: uuid.UUID{7}, TimestampMs: 1, Partitions: []metadata.PartitionState{led}},
		&metadata.TopicCreated{Name: "kept", TopicID: uuid.UUID{8}, TimestampMs: 1, Partitions: []metadata.PartitionState{led}},
		&metadata.TopicDeleted{Name: "gone", TopicID: uuid.UUID{7}, TimestampMs: 2})
	c.register(uuid.UUID{2, 2})
	if said.Len() > 0 {
		t.Errorf("said %s", said.String())
	}
	if gone := (partition.ID{Topic: uuid.UUID{7}}); len(c.set.drops) != 1 || c.set.drops[gone] == nil {
		t.Errorf("to be dropped: %v, want %v", c.set.drops, gone)
	}
}

// After a restart the replica has its records, and the high watermark reaches their end once it leads again.
func TestRestartKeepsRecords(t *testing.T) {
	c := newCluster(t)
	r := c.topic("t", 7, led)
	for range 10 {
		_, done := c.append(r, 2, true)
		if err := outcome(t, done); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.store.Close(); err != nil {
		t.Fatal(err)
	}
	c.open()
	if err := c.set.Load(c.im); err != nil {
		t.Fatal(err)
	}
	r = c.set.Get(uuid.UUID{7}, 0)
	if !r.Leads() || r.End() != 20 || r.HighWatermark() != 20 || r.CheckHighWatermark() != nil {
		t.Errorf("leads %v, end %d, high watermark %d, %v", r.Leads(), r.End(), r.HighWatermark(), r.CheckHighWatermark())
	}
}

// If there are replicas on other nodes, this node commits nothing alone, whatever it has synced (R4). With
// fewer in-sync replicas than required, acks=all is refused before the append, unless the topic has no more
// replicas than that.
func TestHighWatermarkNeedsTheISR(t *testing.T) {
	c := newCluster(t)
	r := c.topic("t", 7, led)
	r.mu.Lock()
	v := *r.view
	v.ISR, v.MinISR, v.Members = []int32{1, 2}, 2, append(v.Members, core.Member{ID: 2, BrokerEpoch: 9})
	r.view = &v
	r.leading.Follow(&v, 0)
	r.mu.Unlock()
	_, done := c.append(r, 1, true)
	_, own := c.append(r, 1, false)
	if err := outcome(t, own); err != nil {
		t.Errorf("acks=1: %v", err)
	}
	select {
	case err := <-done:
		t.Errorf("acks=all ended without the follower: %v", err)
	default:
	}
	if r.HighWatermark() != 0 {
		t.Errorf("high watermark %d without the follower", r.HighWatermark())
	}
	r.mu.Lock()
	one := v
	one.ISR = []int32{1}
	r.view = &one
	r.mu.Unlock()
	if _, _, err := r.Append(batch(1), recordbatch.Info{}, 1, true); !errors.Is(err, ErrNotEnoughReplicas) {
		t.Errorf("acks=all with one of two in sync: %v", err)
	}
}

// A node that has not heard from a controller for too long leads nothing. It leads again in the same epoch
// when it has.
func TestIsolationEndsLeading(t *testing.T) {
	c := newCluster(t)
	r := c.topic("t", 1, metadata.PartitionState{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
	base, done := c.append(r, 1, true)
	if err := outcome(t, done); err != nil || base != 0 {
		t.Fatal(base, err)
	}
	open := c.shut()
	_, waiting := c.append(r, 1, true)
	c.set.SetIsolated(true)
	if err := outcome(t, waiting); !errors.Is(err, ErrNotLeader) {
		t.Errorf("what waits for its commit ends with %v", err)
	}
	open()
	if r.Leads() || !errors.Is(r.CheckLeader(-1), ErrNotLeader) {
		t.Error("it leads without a controller")
	}
	epoch := r.LeaderEpoch()
	c.set.SetIsolated(false)
	if !r.Leads() || r.LeaderEpoch() != epoch {
		t.Errorf("with a controller again: leads %t in epoch %d, was %d", r.Leads(), r.LeaderEpoch(), epoch)
	}
	base, done = c.append(r, 1, true)
	if err := outcome(t, done); err != nil || base != 2 {
		t.Errorf("append after that: offset %d, %v", base, err)
	}
}

// A wait for the high watermark, to load the records below it, continues while too few replicas are in sync,
// and ends with the leadership.
func TestAwaitHighWatermarkOutlastsTheISR(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 3)
		id := n.topic("t", 7, 1, 2, 3)
		r := n.replica(1, id)
		n.until("node 1 leads", r.Leads)
		n.stop(2)
		n.stop(3)
		n.produce(r, "a", false)
		epoch := r.LeaderEpoch()
		wait := func(end int64) chan error {
			done := make(chan error, 1)
			go func() { done <- r.AwaitHighWatermark(context.Background(), epoch, end) }()
			return done
		}
		reached := wait(1)
		n.until("the ISR is node 1 alone", func() bool { return len(n.isr("t")) == 1 })
		select {
		case err := <-reached:
			t.Fatalf("the wait ended with one of two replicas in sync: %v", err)
		case <-time.After(50 * time.Millisecond):
		}
		n.start(2)
		if err := ended(t, reached); err != nil {
			t.Errorf("with two replicas in sync: %v", err)
		}
		lost := wait(100)
		n.lead("t", 2, 1, 2)
		if err := ended(t, lost); !errors.Is(err, ErrNotLeader) {
			t.Errorf("when another node leads: %v", err)
		}
	})
}

// Retried is called after offline replicas were retried, because no new image results from that.
func TestRetriedIsTold(t *testing.T) {
	c := newCluster(t)
	told := 0
	c.set.o.Retried = func() { // called without the lock, after the state was updated
		if c.set.applying.TryLock() {
			c.set.applying.Unlock()
			told++
		}
	}
	c.set.retryOffline()
	if told != 0 {
		t.Errorf("told %d times though nothing was offline", told)
	}
	c.set.applying.Lock()
	c.set.offline = true // a log could not be created
	c.set.applying.Unlock()
	c.set.retryOffline()
	c.set.retryOffline()
	if told != 1 {
		t.Errorf("told %d times, tried once", told)
	}
}

// A record becomes durable while its leader is isolated. When the node continues to lead in the same epoch,
// the high watermark passes the record although nothing more is written. A producer that resends it gets a
// success.
func TestIsolationForgetsNoSync(t *testing.T) {
	c := newCluster(t)
	r := c.topic("t", 2, led)
	open := c.shut()
	_, done := c.append(r, 1, true)
	c.set.SetIsolated(true)
	if err := outcome(t, done); !errors.Is(err, ErrNotLeader) {
		t.Errorf("outcome of a wait at an isolated leader: %v", err)
	}
	open()
	poll.True(t, 30*time.Second, "the record to be durable", func() bool { return r.Log().DurableEnd() >= 1 })
	time.Sleep(20 * time.Millisecond) // the hook is called after that
	c.set.SetIsolated(false)
	if hw := r.HighWatermark(); hw != 1 {
		t.Errorf("the high watermark is %d, one record is durable everywhere", hw)
	}
}
