package failover

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// producerGone checks that chronikctl finds the transaction of a producer that is gone, and that consumers continue when it is aborted.
func producerGone(t *testing.T, c *rig) {
	const topic, id = "abandoned", "abandoned-1"
	c.topic(t, topic, 1)
	producer := c.connect(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.DefaultProduceTopic(topic))
	if err := producer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := producer.ProduceSync(t.Context(), kgo.StringRecord("never committed")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	producer.Close() // it does not end the transaction
	if err := c.client(t).ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("after")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	reader := c.client(t, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if n := reader.PollFetches(ctx).NumRecords(); n > 0 {
		t.Fatalf("%d records were read beyond an open transaction", n)
	}

	ctl := func(line string) string {
		out, err := c.Expect(t.Context(), 0, line)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	if out := ctl("txn list --hanging=1s --output name"); out != "transaction/"+id+"\n" {
		t.Fatalf("txn list --hanging: %s", out)
	}
	ctl("txn abort --yes " + id)
	ctx, cancel = context.WithTimeout(t.Context(), mostPatience)
	defer cancel()
	if r := reader.PollFetches(ctx).Records(); len(r) != 1 || string(r[0].Value) != "after" {
		t.Errorf("read %v after the transaction was aborted, want only the record that follows it", r)
	}
}
