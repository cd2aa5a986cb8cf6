package failover

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func applier(t testing.TB) (*testcluster.Cluster, *metaclient.Client) {
	c := testcluster.StartCluster(t, nodes, testcluster.Options{})
	client, err := metaclient.OpenTarget("chronikctl", metaclient.Target{Bootstrap: c.Addresses()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return c, client
}

// described returns new topics, and a quota that is new with them.
func described(round, topics int) *chronikapi.ApplyRequest {
	req := &chronikapi.ApplyRequest{Settings: []chronikapi.ApplyResource{{Type: "quota", Name: fmt.Sprint("users/u", round),
		Settings: []chronikapi.ApplyValue{{Name: "producer_byte_rate", Value: "1000"}}}}}
	for i := range topics {
		req.Topics = append(req.Topics, chronikapi.ApplyTopic{Name: fmt.Sprintf("r%d-%d", round, i), Partitions: 1, ReplicationFactor: nodes,
			Settings: []chronikapi.ApplyValue{{Name: "retention.ms", Value: "86400000"}}})
	}
	return req
}

// stepsLeft plans a request, and makes it agree to the plan.
func stepsLeft(t testing.TB, client *metaclient.Client, req *chronikapi.ApplyRequest) (n int) {
	t.Helper()
	req.ValidateOnly = true
	poll.Until(t, mostPatience, "a plan", func() error {
		plan, err := client.Apply(t.Context(), req)
		if err == nil {
			n, req.Digest = len(plan.Steps), plan.Digest
		}
		return err
	})
	req.ValidateOnly = false
	return n
}

// The controller is killed at some time during an apply. All of it remains or none, and the client claims no other outcome.
func TestApplyIsAtomic(t *testing.T) {
	const topics = 100
	c, client := applier(t)
	req := described(0, topics)
	stepsLeft(t, client, req)
	began := time.Now()
	if _, err := client.Apply(t.Context(), req); err != nil {
		t.Fatal(err)
	}
	took := time.Since(began)
	// Without -short, nearly the largest batch is replicated, and replayed by each node that is killed.
	large := described(0, 2*topics)
	if testing.Short() {
		large = described(0, 2)
	}
	for i := range large.Topics {
		large.Topics[i].Settings[0] = chronikapi.ApplyValue{Name: "leader.replication.throttled.replicas", Value: strings.Repeat("100000:100000,", 2300) + "0:1"}
	}
	stepsLeft(t, client, large)
	if _, err := client.Apply(t.Context(), large); err != nil {
		t.Fatal(err)
	}
	for round := range kills(t, 12) {
		req := described(round+1, topics)
		all := stepsLeft(t, client, req)
		var leader int32
		until(t, "the quorum has a leader", func(ctx context.Context) bool {
			q := kmsg.NewPtrDescribeQuorumRequest()
			q.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
			r, err := q.RequestWith(ctx, client.Kafka())
			if err == nil && len(r.Topics) == 1 && r.Topics[0].Partitions[0].ErrorCode == 0 {
				leader = r.Topics[0].Partitions[0].LeaderID
			}
			return leader > 0
		})
		done := make(chan error, 1)
		go func() {
			_, err := client.Apply(t.Context(), req)
			done <- err
		}()
		time.Sleep(rand.N(took))
		c.Nodes[leader-1].Kill()
		err, left := <-done, stepsLeft(t, client, req)
		t.Logf("round %d: %d of %d steps are left: %v", round, left, all, err)
		if all != topics+1 || left != 0 && left != all || err == nil && left != 0 || err != nil && metaclient.Code(err) != cli.ExitUnreachable {
			t.Fatal("the apply was not atomic, or its result is wrong")
		}
		c.Nodes[leader-1].Restart()
		if again := stepsLeft(t, client, req); again != left {
			t.Fatalf("%d steps are left after the restart", again)
		}
	}
	if left := stepsLeft(t, client, large); left != 0 {
		t.Errorf("%d steps of the large batch are lost", left)
	}
}

// BenchmarkApply plans and creates 1,000 topics with three replicas on three nodes.
func BenchmarkApply(b *testing.B) {
	_, client := applier(b)
	stepsLeft(b, client, described(0, 1))
	for round := 0; b.Loop(); round++ {
		req := described(round, 1000)
		stepsLeft(b, client, req)
		if _, err := client.Apply(b.Context(), req); err != nil {
			b.Fatal(err)
		}
	}
}
