package node

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The follower of two replicas stops, then the leader, and only the follower returns. It leads below the minimum ISR, and must serve what it
// knew to be committed (H11).
func TestReadableAfterRestartBelowMinISR(t *testing.T) {
	configs := threeConfigs(t)
	nodes := startAll(t, configs...)
	t.Cleanup(func() {
		for _, n := range nodes {
			stopNode(t, n)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client := func() *kgo.Client {
		c, err := kgo.NewClient(kgo.SeedBrokers(nodes[2].ports.kafka.Addr().String()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}
	producer, req := client(), kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2}}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: kmsg.StringPtr("2")}}}}
	resp, err := req.RequestWith(ctx, producer)
	if err == nil {
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	if err == nil {
		err = producer.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr()
	}
	if err != nil {
		t.Fatal(err)
	}
	id := nodes[1].meta.Image().Topic("t").ID
	eventually(t, "the follower knows that the record is committed", 5*time.Second, func() bool { return nodes[1].replicas.Get(id, 0).HighWatermark() == 1 })
	stopNode(t, nodes[1])
	stopNode(t, nodes[0])
	nodes[1] = startAll(t, configs[1])[0]
	if hw := nodes[1].replicas.Get(id, 0).HighWatermark(); hw != 1 {
		t.Fatalf("high watermark %d after the restart", hw)
	}
	eventually(t, "node 2 leads", 15*time.Second, nodes[1].replicas.Get(id, 0).Leads)
	consumer := client()
	consumer.AddConsumeTopics("t")
	if fetched := consumer.PollFetches(ctx); fetched.NumRecords() != 1 {
		t.Errorf("%d records, %v", fetched.NumRecords(), fetched.Err())
	}
}
