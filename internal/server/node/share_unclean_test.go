package node

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/cluster/controller"
)

// The log grows past the group's old position before the group fetches again, and no tool shows a plan (Q39).
func TestShareGroupFollowsAnUncleanElection(t *testing.T) {
	t.Parallel()
	c := newTrio(t)
	for _, cfg := range c.configs {
		cfg.Kafka = map[string]string{"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1"}
	}
	c.start(0, 1, 2)
	c.awaitWhole()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	admin := connect(t, c.nodes[0])
	defer admin.Close()
	create := &kmsg.CreateTopicsRequest{TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "jobs", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2, 3}}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("1")}}}}}
	if resp, err := create.RequestWith(ctx, admin); err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatal(resp, err)
	}
	earliest := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: "workers", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}}}}}
	if resp, err := earliest.RequestWith(ctx, admin); err != nil || resp.Resources[0].ErrorCode != 0 {
		t.Fatal(resp, err)
	}
	work := func(from, end int64) {
		t.Helper()
		producer := connect(t, c.nodes[0], kgo.DefaultProduceTopic("jobs"))
		defer producer.Close()
		var want, got []int64
		for offset := from; offset < end; offset++ {
			if r, err := producer.ProduceSync(ctx, kgo.StringRecord("job")).First(); err != nil || r.Offset != offset {
				t.Fatalf("produced offset %d, want %d: %v", r.Offset, offset, err)
			}
			want = append(want, offset)
		}
		worker := connect(t, c.nodes[0], kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(50*time.Millisecond))
		defer worker.Close()
		for !slices.Contains(got, end-1) && ctx.Err() == nil {
			worker.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				got = append(got, r.Offset)
				r.Ack(kgo.AckAccept)
			})
		}
		if err := worker.FlushAcks(ctx); err != nil || !slices.Equal(got, want) {
			t.Fatalf("delivered %v, want %v: %v", got, want, err)
		}
	}
	work(0, 2)
	c.stop(2)
	work(2, 6)
	seek := func(group string, offset int64) {
		req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: "jobs",
			Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}}}}
		eventually(t, "the seek succeeds", 30*time.Second, func() bool {
			resp, err := req.RequestWith(ctx, admin)
			return err == nil && resp.ErrorCode == 0 && resp.Topics[0].Partitions[0].ErrorCode == 0
		})
	}
	seek("before", 6)
	c.stop(1)
	c.start(2)
	eventually(t, "node 3 is elected", 30*time.Second, func() bool {
		for _, i := range []int{0, 2} { // one of them is the controller
			_, _ = c.nodes[i].controller.ElectLeaders(ctx, controller.ElectUnclean, []controller.TopicPartition{{Topic: "jobs"}})
		}
		return c.nodes[0].meta.Image().Topic("jobs").Partition(0).Leader == 3
	})
	work(2, 9)
	seek("after", 6)
	for group, want := range map[string]int64{"before": 2, "after": 6} { // neither has fetched since its seek
		worker := connect(t, c.nodes[0], kgo.ShareGroup(group), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(50*time.Millisecond))
		var got []*kgo.Record
		for len(got) == 0 && ctx.Err() == nil {
			got = worker.PollFetches(ctx).Records()
		}
		if worker.Close(); len(got) == 0 || got[0].Offset != want {
			t.Fatalf("a seek %s the election: %d records, want those from offset %d on", group, len(got), want)
		}
	}
	c.start(1)
	c.stop(2)
	c.start(2)
	work(9, 10) // later leaders deliver nothing again
}
