package failover

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// TestThrottledMove copies 6 MB to a node whose file limits it to 1 MB/s, and as much from a leader whose rate is 1 byte per second until
// it is removed.
func TestThrottledMove(t *testing.T) {
	if testing.Short() {
		t.Skip("the copy takes 6 s")
	}
	c := &rig{Cluster: testcluster.StartCluster(t, nodes, testcluster.Options{NodeConfig: func(index int) string {
		if index == 2 {
			return "[kafka]\n\"follower.replication.throttled.rate\" = 1000000\n"
		}
		return ""
	}})}
	c.admin = kadm.NewClient(c.client(t))
	c.topicOn(t, "slow", []int32{1, 2}, "follower.replication.throttled.replicas", "0:3")
	c.topicOn(t, "held", []int32{1, 2}, "leader.replication.throttled.replicas", "0:1,0:2")
	c.writeBatches(t, 60, 100_000, "slow", "held")
	setRate := func(op kadm.IncrementalOp) {
		change := []kadm.AlterConfig{{Op: op, Name: "leader.replication.throttled.rate", Value: new("1")}}
		if resp, err := c.admin.AlterBrokerConfigs(t.Context(), change, 1); err != nil || resp[0].Err != nil {
			t.Fatal(resp, err)
		}
	}
	moved := func(ctx context.Context, topic string) bool {
		return slices.Equal(c.partitions(ctx, topic)[0].Replicas, []int32{1, 3})
	}
	setRate(kadm.SetConfig)
	began := time.Now()
	resp, err := c.admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"slow": {0: {1, 3}}, "held": {0: {1, 3}}})
	if err != nil || resp.Error() != nil {
		t.Fatal(resp, err)
	}
	c.writeBatches(t, 5, 100, "slow", "held")
	until(t, "slow has moved", func(ctx context.Context) bool { return moved(ctx, "slow") })
	t.Logf("the copy took %v", time.Since(began))
	if took := time.Since(began); took < 5*time.Second || moved(t.Context(), "held") {
		t.Errorf("slow has moved after %v; held has moved: %v", took, moved(t.Context(), "held"))
	}
	setRate(kadm.DeleteConfig)
	until(t, "held has moved", func(ctx context.Context) bool { return moved(ctx, "held") })
}
