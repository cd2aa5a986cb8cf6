package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

const (
	isolatedTopic      = "isolated"
	isolatedPartitions = 24
	isolatedGroups     = 12
	defaultIsolations  = 8 // number of partition leaders to isolate: one round
	produceEvery       = 30 * time.Millisecond
	staleFor           = 500 * time.Millisecond // how long the old leader is queried after all its successors have acknowledged
	succeedWithin      = 30 * time.Second
	mostRounds         = 5               // of a short run, until enough was asked to show something
	newestFor          = 2 * time.Second // lifetime of a consumer that starts at the newest offset
)

// isolation is a load whose clients reach all nodes while one node is isolated from the others. Every answer must include what was
// acknowledged before the request.
type isolation struct {
	*run
	id     [16]byte
	acked  [isolatedPartitions]atomic.Int64 // offset after the last acknowledged record
	epochs [isolatedPartitions]atomic.Int32 // newest leader epoch reported by any node
	groups [isolatedGroups]atomic.Pointer[committed]

	answered, refused, consumers atomic.Int64
	mu                           sync.Mutex // protects the fields below
	wrong                        int
}

// committed is a group and its last acknowledged offset.
type committed struct {
	group string
	at    int64
}

// TestIsolatedLeaders isolates leaders and coordinators from the other nodes, but not from clients, until after others have taken over.
// None of their answers may move a client back.
func TestIsolatedLeaders(t *testing.T) {
	want := defaultIsolations
	if v := os.Getenv("CHRONIK_ISOLATIONS"); v != "" {
		n, err := strconv.Atoi(v)
		if err != nil {
			t.Fatalf("CHRONIK_ISOLATIONS: %v", err)
		}
		want = n
	}
	r, _ := newRun(t, rounds.Seed(t), nil)
	x := &isolation{run: r}
	l := r.load
	created, err := kadm.NewClient(l.client()).CreateTopic(l.ctx, isolatedPartitions, 3, nil, isolatedTopic)
	if err != nil {
		t.Fatal(err)
	}
	x.id = created.ID
	l.sending.Store(true)
	defer l.end()
	x.produce()
	for g := range isolatedGroups {
		x.commit(g)
	}
	for node := range r.cluster.Nodes {
		x.ask(node)
	}
	x.consumeNewest()
	leaders, coordinators, rounds := 0, 0, 0
	asked := func() bool { return x.answered.Load() >= 100 && x.refused.Load() > 0 && x.consumers.Load() > 0 }
	for ; (leaders < want || !asked() && rounds < mostRounds) && !t.Failed(); rounds++ {
		n, c := x.isolate(rounds)
		leaders, coordinators = leaders+n, coordinators+c
	}
	l.end()
	t.Logf("%d leaders and %d coordinators isolated in %d rounds; %d answers, %d refusals, %d consumers from the newest offset; %d wrong",
		leaders, coordinators, rounds, x.answered.Load(), x.refused.Load(), x.consumers.Load(), x.wrong)
	if !asked() {
		t.Error("too little was asked: the run has shown nothing")
	}
}

func (x *isolation) fail(format string, args ...any) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.wrong++; x.wrong <= 20 {
		x.t.Errorf(format, args...)
	}
}

// isolate isolates the node that leads most partitions until others have taken over all of them. It returns the number of leaders and
// coordinators on that node.
func (x *isolation) isolate(round int) (leaders, coordinators int) {
	t, ctx := x.t, x.load.ctx
	if _, err := x.awaitFull(ctx, time.Now()); err != nil {
		t.Fatalf("%v\n%s", err, x.state())
	}
	led := map[int32][]int32{}
	resp, err := x.metadata(ctx, round%3)
	if err != nil {
		t.Fatal(err)
	}
	groups := map[int32]int{}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			switch *topic.Topic {
			case isolatedTopic:
				led[p.Leader] = append(led[p.Leader], p.Partition)
			case "__consumer_offsets":
				groups[p.Leader]++
			}
		}
	}
	victim := int32(1 + round%3)
	for id, partitions := range led {
		if len(partitions) > len(led[victim]) {
			victim = id
		}
	}
	controls := x.observer.Controller(ctx) == int(victim)-1
	began := time.Now()
	for other := range x.cluster.Nodes {
		if other != int(victim)-1 {
			x.cluster.Net.Cut(int(victim)-1, other)
			x.cluster.Net.Cut(other, int(victim)-1)
		}
	}
	type state struct {
		end   int64
		epoch int32
	}
	before := map[int32]state{}
	for _, p := range led[victim] {
		before[p] = state{x.acked[p].Load() + 1, x.epochs[p].Load()} // one record may have been in flight
	}
	for len(before) > 0 {
		for p, b := range before {
			if x.acked[p].Load() > b.end && x.epochs[p].Load() > b.epoch {
				delete(before, p)
			}
		}
		if time.Since(began) > succeedWithin {
			t.Fatalf("round %d: nobody has succeeded node %d in %d partitions\n%s", round, victim, len(before), x.state())
		}
		pause.For(ctx, 5*time.Millisecond)
	}
	succeeded := time.Since(began)
	rng := rand.New(rand.NewPCG(x.load.seed, 6000+uint64(round)))
	pause.For(ctx, staleFor+time.Duration(rng.Int64N(int64(staleFor))))
	x.cluster.Net.Heal()
	t.Logf("round %d: node %d (the controller: %v) isolated with %d leaders and %d coordinators; succeeded in all after %v", round, victim,
		controls, len(led[victim]), groups[victim], succeeded.Round(time.Millisecond))
	return len(led[victim]), groups[victim]
}

// produce writes to all partitions with acks=all.
func (x *isolation) produce() {
	l := x.load
	c := l.producer()
	l.done.Go(func() {
		var open [isolatedPartitions]atomic.Int32
		for ; l.ctx.Err() == nil; pause.For(l.ctx, produceEvery) {
			for p := range int32(isolatedPartitions) {
				if open[p].Load() > 3 {
					continue
				}
				open[p].Add(1)
				c.Produce(l.ctx, &kgo.Record{Topic: isolatedTopic, Partition: p, Value: []byte("v")}, func(r *kgo.Record, err error) {
					open[p].Add(-1)
					if err == nil {
						raise(&x.acked[p], r.Offset+1)
					} else if l.ctx.Err() == nil {
						x.fail("produce: %v", err)
					}
				})
			}
		}
	})
}

func raise(to *atomic.Int64, n int64) {
	for last := to.Load(); n > last && !to.CompareAndSwap(last, n); last = to.Load() {
	}
}

// commit commits increasing offsets. After a commit with an unknown outcome, which may still be applied later, it continues with a new
// group.
func (x *isolation) commit(g int) {
	l := x.load
	c := l.client()
	l.done.Go(func() {
		for n := 0; l.ctx.Err() == nil; n++ {
			group := fmt.Sprintf("isolated-%d-%d", g, n)
			for at := int64(0); l.ctx.Err() == nil; pause.For(l.ctx, commitEvery) {
				code, ok := l.offsetCommit(c, group, at)
				if !ok || code == kerr.RequestTimedOut.Code {
					break
				}
				if code == 0 {
					x.groups[g].Store(&committed{group, at})
					at++
				}
			}
		}
	})
}

// ask queries one node, whether or not it leads, for the offsets and epochs that clients use to move their positions.
func (x *isolation) ask(node int) {
	l := x.load
	c := l.client(kgo.RequestRetries(0))
	broker := c.SeedBrokers()[node]
	each := func(every time.Duration, do func(i int)) {
		l.done.Go(func() {
			for i := 0; l.ctx.Err() == nil; i++ {
				do(i)
				pause.For(l.ctx, every)
			}
		})
	}
	each(50*time.Millisecond, func(int) { x.learnEpochs(node) })
	for lane := range 4 { // a request that waits for a confirmation delays only its own lane
		c := l.client(kgo.RequestRetries(0))
		broker := c.SeedBrokers()[node]
		each(3*time.Millisecond, func(i int) {
			p := int32((i*4 + lane) % isolatedPartitions)
			switch i / isolatedPartitions % 3 {
			case 0:
				x.askFetch(broker, node, p)
			case 1:
				x.askLatest(broker, node, p)
			default:
				x.askEpoch(broker, node, p)
			}
		})
	}
	each(10*time.Millisecond, func(i int) {
		if g := x.groups[i%isolatedGroups].Load(); g != nil {
			at, code, ok := l.offsetFetchAt(broker, g.group)
			if x.count(ok, code) && at < g.at {
				x.fail("node %d says that %s has committed %d; %d was acknowledged before", node+1, g.group, at, g.at)
			}
		}
	})
}

// count counts an answer, and reports whether it was successful.
func (x *isolation) count(ok bool, code int16) bool {
	if !ok || code != 0 {
		x.refused.Add(1)
		return false
	}
	x.answered.Add(1)
	return true
}

func (x *isolation) learnEpochs(node int) {
	resp, err := x.metadata(x.load.ctx, node)
	if err != nil {
		return
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if *t.Topic != isolatedTopic {
				continue
			}
			for last := x.epochs[p.Partition].Load(); p.LeaderEpoch > last && !x.epochs[p.Partition].CompareAndSwap(last, p.LeaderEpoch); last = x.epochs[p.Partition].Load() {
			}
		}
	}
}

// askFetch fetches at the offset after the last acknowledged record.
func (x *isolation) askFetch(b *kgo.Broker, node int, partition int32) {
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.SessionEpoch = 100, 1, 1<<10, -1
	t, p := kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
	t.Topic, t.TopicID = isolatedTopic, x.id
	p.Partition, p.FetchOffset, p.PartitionMaxBytes, p.CurrentLeaderEpoch, p.LastFetchedEpoch = partition, x.acked[partition].Load(), 1<<10, -1, -1
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(x.load.ctx, b)
	if err != nil || len(resp.Topics) != 1 {
		x.count(false, 0)
		return
	}
	got := resp.Topics[0].Partitions[0]
	x.count(true, got.ErrorCode)
	if got.ErrorCode == kerr.OffsetOutOfRange.Code || got.DivergingEpoch.EndOffset >= 0 {
		x.fail("node %d says of offset %d of partition %d, up to which all is acknowledged: %v, diverging at %d", node+1, p.FetchOffset, partition,
			kerr.ErrorForCode(got.ErrorCode), got.DivergingEpoch.EndOffset)
	}
}

// askLatest requests the newest offset.
func (x *isolation) askLatest(b *kgo.Broker, node int, partition int32) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	t, p := kmsg.NewListOffsetsRequestTopic(), kmsg.NewListOffsetsRequestTopicPartition()
	t.Topic, p.Partition, p.Timestamp, p.CurrentLeaderEpoch = isolatedTopic, partition, -1, -1
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	least := x.acked[partition].Load()
	resp, err := req.RequestWith(x.load.ctx, b)
	if err != nil || len(resp.Topics) != 1 {
		x.count(false, 0)
		return
	}
	if got := resp.Topics[0].Partitions[0]; x.count(true, got.ErrorCode) && got.Offset < least {
		x.fail("node %d says that partition %d ends at %d; all up to %d is acknowledged", node+1, partition, got.Offset, least)
	}
}

// askEpoch requests the end offset of the newest leader epoch known to any node.
func (x *isolation) askEpoch(b *kgo.Broker, node int, partition int32) {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = -1
	t, p := kmsg.NewOffsetForLeaderEpochRequestTopic(), kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	t.Topic, p.Partition, p.CurrentLeaderEpoch, p.LeaderEpoch = isolatedTopic, partition, -1, x.epochs[partition].Load()
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(x.load.ctx, b)
	if err != nil || len(resp.Topics) != 1 {
		x.count(false, 0)
		return
	}
	if got := resp.Topics[0].Partitions[0]; x.count(true, got.ErrorCode) && got.EndOffset < 0 {
		x.fail("node %d knows no epoch %d of partition %d, in which another one leads", node+1, p.LeaderEpoch, partition)
	}
}

// consumeNewest repeatedly runs consumers that start at the newest offset. They must not receive records that were acknowledged before
// they started, and must not skip any record after their first one.
func (x *isolation) consumeNewest() {
	l := x.load
	l.done.Go(func() {
		for l.ctx.Err() == nil {
			ctx, cancel := context.WithTimeout(l.ctx, newestFor)
			x.consumeFrom(ctx)
			cancel()
			x.consumers.Add(1)
		}
	})
}

func (x *isolation) consumeFrom(ctx context.Context) {
	var next [isolatedPartitions]int64
	for p := range next {
		next[p] = -x.acked[p].Load() - 1 // not started: encodes the lowest valid start offset
	}
	c := x.load.client(kgo.ConsumeTopics(isolatedTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.FetchMaxWait(100*time.Millisecond), kgo.KeepRetryableFetchErrors())
	defer c.Close()
	for ctx.Err() == nil {
		fetches := c.PollFetches(ctx)
		for _, e := range fetches.Errors() {
			if lost := (*kgo.ErrDataLoss)(nil); errors.As(e.Err, &lost) || errors.Is(e.Err, kerr.OffsetOutOfRange) {
				x.fail("consumer of partition %d: %v", e.Partition, e.Err)
			}
		}
		fetches.EachRecord(func(r *kgo.Record) {
			want := next[r.Partition]
			if want < 0 && r.Offset < -want-1 || want >= 0 && r.Offset != want {
				x.fail("consumer of partition %d was given offset %d; it has begun, or is at: %d", r.Partition, r.Offset, max(want, -want-1))
			}
			next[r.Partition] = r.Offset + 1
		})
	}
}
