package failover

import (
	"sync"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// A node that has lost the controller and the majority still reports the voters, which tells an operator how to recover.
func TestStatusWithoutAMajority(t *testing.T) {
	if testing.Short() {
		t.Skip("it needs responses within a second")
	}
	cl := testcluster.StartCluster(t, 3, testcluster.Options{})
	connect := func(addresses ...string) *metaclient.Client {
		c, err := metaclient.OpenTarget("test", metaclient.Target{Bootstrap: addresses})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}
	s, err := connect(cl.Addresses()...).Status(t.Context())
	if err != nil || s.Controller < 1 {
		t.Fatalf("no controller: %v", err)
	}
	cl.Nodes[s.Controller%3].Kill()
	cl.Nodes[s.Controller-1].Kill()
	var wg sync.WaitGroup
	for range 24 { // the order of a client's requests varies
		c := connect(cl.Nodes[(s.Controller+1)%3].Kafka)
		wg.Go(func() {
			if s, err := c.Status(t.Context()); err != nil || s.Quorum == nil {
				t.Errorf("no voters in the status: %v", err)
			}
		})
	}
	wg.Wait()
}
