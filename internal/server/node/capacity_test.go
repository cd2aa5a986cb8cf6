package node

import (
	"context"
	"errors"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/twmb/franz-go/pkg/kgo"
)

func heapAfterCollection() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// The first topic fills the buffers whose size is fixed. The second one shows the cost of a replica
// that has a record.
func TestReplicasCostWhatTheBudgetCharges(t *testing.T) {
	const partitions = 1000
	nodes := startAll(t, threeConfigs(t)...)
	defer func() {
		for _, n := range nodes {
			stopNode(t, n)
		}
	}()
	fill := func(topic string) (heap, charged int64) {
		onController(t, nodes, "the topic is created", func(ctx context.Context, c *controller.Controller) error {
			_, err := c.CreateTopics(ctx, []controller.NewTopic{{Name: topic, Partitions: partitions, ReplicationFactor: 3}}, false)
			return err
		})
		client := connect(t, nodes[0], kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite())
		var records []*kgo.Record
		for p := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: []byte("v")})
		}
		err := client.ProduceSync(t.Context(), records...).FirstErr()
		client.Close()
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range nodes {
			charged += n.budgets.Of(budget.Partitions).Used()
		}
		return heapAfterCollection(), charged
	}
	heapBefore, chargedBefore := fill("first")
	heapAfter, chargedAfter := fill("second")
	heap, charged := (heapAfter-heapBefore)/(3*partitions), (chargedAfter-chargedBefore)/(3*partitions)
	t.Logf("a replica takes %d bytes of heap, and is charged with %d", heap, charged)
	if heap > charged {
		t.Error("controller.ReplicaBytes is too low")
	}
}

func TestEveryNodeKnowsTheLimitOfASmallNode(t *testing.T) {
	configs := threeConfigs(t)
	nodes := startAll(t, configs...)
	defer func() {
		for _, n := range nodes[:2] {
			stopNode(t, n)
		}
	}()
	stopNode(t, nodes[2])
	t.Setenv("GOMEMLIMIT", "179MiB")
	before := debug.SetMemoryLimit(179 << 20) // the runtime reads the variable only at its start
	small := startAll(t, configs[2])[0]
	debug.SetMemoryLimit(before)
	eventually(t, "all nodes have learned the same limits", 30*time.Second, func() bool {
		_, first := nodes[0].controller.Capacity.Own()
		_, second := nodes[1].controller.Capacity.Own()
		_, third := small.controller.Capacity.Own()
		return third != 0 && first == third && second == third
	})
	stopNode(t, small)

	// The next controller gets no heartbeat of the small node.
	onController(t, nodes[:2], "there is a controller", func(context.Context, *controller.Controller) error { return nil })
	former := max(controllerOf(nodes[:2]), 0)
	eventually(t, "the other node is the controller", 30*time.Second, func() bool {
		if controllerOf(nodes[:2]) == former {
			nodes[former].detector.HandOver(t.Context(), "test")
		}
		return controllerOf(nodes[:2]) == 1-former
	})
	var refusal error
	onController(t, nodes[:2], "the controller answers", func(ctx context.Context, c *controller.Controller) error {
		results, err := c.CreateTopics(ctx, []controller.NewTopic{{Name: "wide", Partitions: 10_000, ReplicationFactor: 3}}, true)
		if err == nil {
			refusal = results[0].Err
		}
		return err
	})
	if !errors.Is(refusal, controller.ErrNoMemory) || !strings.Contains(refusal.Error(), "Node 3 ") {
		t.Errorf("got %v", refusal)
	}
}
