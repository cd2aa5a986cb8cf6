package metaclient

import (
	"math"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/health"
)

func fakeClient(t *testing.T, opts ...kfake.Opt) *Client {
	t.Helper()
	cl, err := kfake.NewCluster(opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	c, err := OpenTarget("chronikctl", Target{Bootstrap: cl.ListenAddrs()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// Only replicas that are not in sync and whose nodes are up are asked, also if they do not lead.
func TestLaggingReplicas(t *testing.T) {
	c := fakeClient(t, kfake.NumBrokers(3), kfake.SeedTopics(1, "orders"))
	for range 4 {
		if err := c.Kafka().ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("x")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	partitions := []health.Partition{{Topic: "orders", Leader: 0, Replicas: []int32{0, 1, 2}, ISR: []int32{0}}}
	got := c.LaggingReplicas(t.Context(), partitions, func(id int32) bool { return id != 2 })
	if want := []ReplicaEnd{{"orders", 0, 1, 4}}; !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
	partitions[0].ISR = partitions[0].Replicas
	if got := c.LaggingReplicas(t.Context(), partitions, health.AnyNode); got != nil {
		t.Errorf("%+v, although all are in sync", got)
	}
}

func TestRetentions(t *testing.T) {
	c := fakeClient(t, kfake.NumBrokers(1), kfake.SeedTopics(1, "plain"))
	day, size, compact, both := "86400000", "1000", "compact", "compact,delete"
	for name, configs := range map[string]map[string]*string{"limited": {retentionMs: &day, retentionBytes: &size}, "compacted": {retentionMs: &day, cleanupPolicy: &compact},
		"both": {retentionMs: &day, cleanupPolicy: &both}} {
		if _, err := c.Admin().CreateTopic(t.Context(), 1, 1, configs, name); err != nil {
			t.Fatal(err)
		}
	}
	got, err := c.Retentions(t.Context(), []string{"plain", "limited", "compacted", "both"})
	want := map[string]Retention{"plain": {7 * 86_400_000, -1}, "limited": {86_400_000, 1000}, "compacted": {-1, -1}, "both": {86_400_000, -1}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v: %+v", err, got)
	}
}

func TestResolveClampsLargeDistances(t *testing.T) {
	c := fakeClient(t, kfake.SeedTopics(1, "t"))
	if err := c.Kafka().ProduceSync(t.Context(), &kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Admin().DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 1}}}); err != nil {
		t.Fatal(err)
	}
	for _, kind := range []positionKind{atStart, atEnd} {
		spans, err := c.Resolve(t.Context(), Range{From: Position{kind: kind, delta: math.MaxInt64}}, "t")
		if err != nil || spans["t"][0].Start != 2 {
			t.Errorf("got %v, %v; want the end, offset 2", spans, err)
		}
	}
}
