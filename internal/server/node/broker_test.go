package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/cluster/broker"
	"github.com/chronik-io/chronik/internal/cluster/session"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/stopwatch"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// threeConfigs returns the configurations of a three-node cluster on free ports.
func threeConfigs(t *testing.T) []*config.Config {
	t.Helper()
	var peers strings.Builder
	var binds [4]strings.Builder
	for id := 1; id <= 3; id++ {
		fmt.Fprintf(&peers, "[[peers]]\nid = %d\n", id)
		for _, port := range []string{"kafka", "wal", "raft"} {
			address := testcluster.FreeAddress(t)
			fmt.Fprintf(&peers, "%s = %q\n", port, address)
			fmt.Fprintf(&binds[id], "%s = %q\n", port, address)
		}
	}
	var all []*config.Config
	for id := 1; id <= 3; id++ {
		dir := t.TempDir()
		file := filepath.Join(dir, "node.toml")
		text := fmt.Sprintf("node_id = %d\ndata_dir = %q\nhttp = \"off\"\n[bind]\n%s%s", id, filepath.Join(dir, "data"), binds[id].String(), peers.String())
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := config.Load(config.Options{File: file})
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, c)
	}
	return all
}

// startAll starts nodes concurrently, because nodes that found a cluster wait for each other.
func startAll(t *testing.T, configs ...*config.Config) []*Node {
	t.Helper()
	nodes := make([]*Node, len(configs))
	errs := make([]error, len(configs))
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	var wg sync.WaitGroup
	for i, c := range configs {
		wg.Go(func() { nodes[i], errs[i] = Start(ctx, Options{Config: c, Logger: quiet(), Started: time.Now()}) })
	}
	wg.Wait()
	for i, err := range errs {
		if err != nil {
			t.Errorf("node %d: %v", i+1, err)
		}
	}
	if t.Failed() {
		t.FailNow()
	}
	return nodes
}

// eventually waits until ok holds. within is a speed limit; a minute more counts as a hang.
func eventually(t *testing.T, what string, within time.Duration, ok func() bool) time.Duration {
	t.Helper()
	begin := time.Now()
	poll.True(t, within+time.Minute, what, ok)
	took := time.Since(begin)
	stopwatch.Limit(t, "waiting until "+what, took, within)
	return took
}

// controllerOf returns the index of the node that leads the metadata log, or -1.
func controllerOf(nodes []*Node) int {
	for i, n := range nodes {
		if n.meta.Status().Role == metalog.RoleLeader {
			return i
		}
	}
	return -1
}

func create(t *testing.T, n *Node, topic string, partitions int32) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(n.ports.kafka.Addr().String()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	req := kmsg.NewPtrCreateTopicsRequest()
	r := kmsg.NewCreateTopicsRequestTopic()
	r.Topic, r.NumPartitions, r.ReplicationFactor = topic, partitions, -1
	req.Topics = append(req.Topics, r)
	req.TimeoutMillis = 10_000
	seed := c.SeedBrokers()[0] // this node, regardless of which one is the controller
	resp, err := seed.Request(context.Background(), req)
	if err != nil {
		t.Fatal(err)
	}
	if got := resp.(*kmsg.CreateTopicsResponse).Topics[0]; got.ErrorCode != 0 {
		t.Fatalf("create %s on node %d: error %d", topic, n.id.NodeID, got.ErrorCode)
	}
}

func TestThreeNodesServeAsOne(t *testing.T) {
	configs := threeConfigs(t)
	nodes := startAll(t, configs...)
	defer func() {
		for _, n := range nodes {
			stopNode(t, n)
		}
	}()
	var seeds []string
	slow := false // the controller may have stopped waiting for a broker, and then skips it for a while
	for i, n := range nodes {
		seeds = append(seeds, n.ports.kafka.Addr().String())
		topic := fmt.Sprint("t", i)
		asked := time.Now()
		create(t, n, topic, 3)
		slow = slow || time.Since(asked) >= session.ShownWithin
		for _, other := range nodes {
			shown := func() bool { return other.meta.Image().Topic(topic) != nil }
			if !slow && !shown() {
				t.Errorf("%s, created on node %d, is not on node %d", topic, n.id.NodeID, other.id.NodeID)
			}
			eventually(t, topic+" is on every node", 10*time.Second, shown)
		}
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumeTopics("t0"), kgo.ConsumerGroup("g"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	for p := range int32(3) {
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: "t0", Partition: p, Value: []byte("v")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for got := 0; got < 3; {
		f := c.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("a group over three brokers read %d of 3 records", got)
		}
		got += f.NumRecords()
	}

	lead := controllerOf(nodes)
	if lead < 0 {
		t.Fatal("nobody leads")
	}
	// A process that ends is fenced immediately, and returns to service as soon as possible.
	gone := (lead + 1) % 3
	stopNode(t, nodes[gone])
	id := nodes[gone].id.NodeID
	fenced := eventually(t, "the ended broker is fenced", 2*time.Second, func() bool { return nodes[lead].meta.Image().Broker(id).Fenced })
	for _, p := range nodes[lead].meta.Image().Topic("t0").Partitions {
		if p.Leader == id || p.Leader == metadata.NoLeader || p.InISR(id) {
			t.Errorf("the partition of replicas %v is led by %d, with %v in sync", p.Replicas, p.Leader, p.ISR)
		}
	}
	begin := time.Now()
	nodes[gone] = startAll(t, configs[gone])[0]
	if b := nodes[gone].meta.Image().Broker(id); b.Fenced {
		t.Error("it is ready and fenced")
	}
	t.Logf("fenced %v after its end, in service %v after its new start", fenced, time.Since(begin))
	back := eventually(t, "it is in sync again", 10*time.Second, func() bool {
		for _, p := range nodes[gone].meta.Image().Topic("t0").Partitions {
			if len(p.ISR) != len(p.Replicas) {
				return false
			}
		}
		return true
	})
	t.Logf("in sync again %v later", back)
}

func TestAloneItLeadsNothing(t *testing.T) {
	nodes := startAll(t, threeConfigs(t)...)
	create(t, nodes[0], "t", 3)
	for _, n := range nodes {
		eventually(t, "its leadership is confirmed", 5*time.Second, n.broker.Confirmed)
	}
	last := controllerOf(nodes)
	for i, n := range nodes {
		if i != last {
			stopNode(t, n)
		}
	}
	n := nodes[last]
	defer stopNode(t, n)
	begin := time.Now()
	leads := func() bool {
		for _, r := range n.replicas.All() {
			if r.Leads() {
				return true
			}
		}
		return false
	}
	if !leads() {
		t.Fatal("it leads nothing from the beginning")
	}
	eventually(t, "its leadership is not confirmed any more", session.ConfirmedFor+time.Second, func() bool { return !n.broker.Confirmed() })
	if !leads() {
		t.Error("it has stopped serving records as soon as it was not confirmed")
	}
	eventually(t, "the last node stops leading", broker.IsolatedAfter+3*time.Second, func() bool { return !leads() && n.broker.Isolated() })
	if took := time.Since(begin); took < broker.IsolatedAfter-3*time.Second {
		t.Errorf("it gave up after %v", took)
	}
}

// The last node of a cluster cannot hand over its leaderships and stops immediately, as does a node that stops together with its
// controller.
func TestTheLastNodeStopsAtOnce(t *testing.T) {
	nodes := startAll(t, threeConfigs(t)...)
	create(t, nodes[0], "t", 3)
	for i, n := range nodes {
		stopwatch.Limit(t, fmt.Sprintf("the stop of node %d of 3", i+1), stopwatch.Time(func() { stopNode(t, n) }), 1500*time.Millisecond)
	}
}
