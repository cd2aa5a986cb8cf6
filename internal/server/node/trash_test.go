package node

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/cluster/controller"
)

// Clients that run while their topic is deleted, created again and restored continue: the producer in sequence, and the group where it was.
func TestClientsOutliveADeletion(t *testing.T) {
	n := startNode(t, Options{})
	defer stopNode(t, n)
	create(t, n, "orders", 1)
	ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
	defer cancel()
	addr := kgo.SeedBrokers(n.ports.kafka.Addr().String())
	fast := kgo.MetadataMinAge(50 * time.Millisecond)
	producer, err := kgo.NewClient(addr, fast, kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	consumer, err := kgo.NewClient(addr, fast, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()
	next := 0
	produce := func(count int) {
		for range count {
			if err := producer.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint(next))).FirstErr(); err != nil {
				t.Fatalf("produce record %d: %v", next, err)
			}
			next++
		}
	}
	read := 0
	consume := func() {
		for read < next {
			fetches := consumer.PollFetches(ctx)
			if ctx.Err() != nil {
				t.Fatalf("%d of %d records were read", read, next)
			}
			fetches.EachRecord(func(r *kgo.Record) {
				if string(r.Value) != fmt.Sprint(read) || r.Offset != int64(read) {
					t.Fatalf("offset %d has %q, want record %d", r.Offset, r.Value, read)
				}
				read++
			})
			if err := consumer.CommitUncommittedOffsets(ctx); err != nil {
				t.Logf("commit: %v", err)
			}
		}
	}
	produce(10)
	consume()
	old := n.meta.Image().Topic("orders").ID
	if _, err := n.controller.DeleteTopics(ctx, []controller.TopicRef{{Name: "orders"}}); err != nil {
		t.Fatal(err)
	}
	create(t, n, "orders", 1)
	time.Sleep(200 * time.Millisecond) // the clients notice
	if _, err := n.controller.RestoreTopic(ctx, controller.Restoration{ID: old, Replace: true}, false); err != nil {
		t.Fatal(err)
	}
	produce(10)
	consume()
}
