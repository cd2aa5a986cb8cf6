package node

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// A disk hangs under so much load that appenders wait with their locks held. The node must still send heartbeats, stop leading, and say why.
func TestHungDiskBlocksNoReport(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for the timeouts of a real node")
	}
	configs := threeConfigs(t)
	nodes, hung := make([]*Node, len(configs)), make([]sync.RWMutex, len(configs))
	var starting sync.WaitGroup
	for i, c := range configs {
		disk := vfs.NewFaulty(vfs.OS)
		disk.Before = func(op vfs.Op, _ string) {
			if op == vfs.OpSync {
				hung[i].RLock()
				defer hung[i].RUnlock()
			}
		}
		starting.Go(func() {
			var err error
			if nodes[i], err = Start(t.Context(), Options{Config: c, Logger: quiet(), Started: time.Now(), disk: disk}); err != nil {
				t.Errorf("node %d: %v", i+1, err)
			}
		})
	}
	if starting.Wait(); t.Failed() {
		t.FailNow()
	}
	defer func() {
		for _, n := range nodes {
			stopNode(t, n)
		}
	}()
	at := (controllerOf(nodes) + 1) % len(nodes)
	victim, other := nodes[at], nodes[(at+1)%len(nodes)]
	create(t, victim, "t", 3)
	producer, err := kgo.NewClient(kgo.SeedBrokers(other.ports.kafka.Addr().String()), kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()

	hung[at].Lock()
	recovers := sync.OnceFunc(hung[at].Unlock)
	defer recovers()
	value := make([]byte, 512<<10)
	for i := range 3 * 80 { // more for each partition than the WAL takes without a sync
		producer.Produce(t.Context(), &kgo.Record{Partition: int32(i % 3), Value: value}, nil)
	}
	eventually(t, "the node reports its disk", 10*time.Second, func() bool { return len(troublesOf(t, victim)) > 0 })
	eventually(t, "the node knows why it is fenced", 10*time.Second, func() bool {
		err := victim.inService()
		return err != nil && strings.Contains(err.Error(), "its disk hangs") && victim.broker.Isolated()
	})
	for _, n := range []*Node{victim, nodes[controllerOf(nodes)]} {
		if troubles := troublesOf(t, n); !slices.ContainsFunc(troubles, func(x chronikapi.Trouble) bool {
			return x.Cause == chronikapi.TroubleDiskHangs && x.NodeID == victim.id.NodeID && x.Excluded
		}) {
			t.Errorf("node %d reports %+v", n.id.NodeID, troubles)
		}
	}
	eventually(t, "it stops leading", time.Second, func() bool {
		return !slices.ContainsFunc(victim.replicas.All(), func(r *replica.Replica) bool { return r.Leads() })
	})
	recovers()
	eventually(t, "the node returns", 15*time.Second, func() bool { return victim.inService() == nil && !victim.broker.Isolated() })
}

func troublesOf(t *testing.T, n *Node) []chronikapi.Trouble {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	c, err := metaclient.OpenTarget("test", metaclient.Target{Bootstrap: []string{n.ports.kafka.Addr().String()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	resp, err := c.Kafka().SeedBrokers()[0].Request(ctx, &chronikapi.NodeInfoRequest{HashAt: chronikapi.None})
	if err != nil {
		t.Fatalf("NodeInfo of node %d: %v", n.id.NodeID, err)
	}
	return resp.(*chronikapi.NodeInfoResponse).Troubles
}
