package chroniktest_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/chroniktest"
)

// A producer continues while one of three nodes is stopped.
func Example() {
	_ = func(t *testing.T) { // the body of a test
		cluster := chroniktest.Start(t, chroniktest.Nodes(3), chroniktest.Topic("orders", 6, "cleanup.policy=compact"))
		client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()

		cluster.StopNode(t, 1)
		order := &kgo.Record{Topic: "orders", Key: []byte("17"), Value: []byte("paid")}
		if err := client.ProduceSync(t.Context(), order).FirstErr(); err != nil {
			t.Fatal(err)
		}
		cluster.StartNode(t, 1)
	}
}
