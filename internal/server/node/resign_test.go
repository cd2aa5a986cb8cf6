package node

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/testkit/poll"
)

// With many replicas, the announcement of a stop keeps all nodes busy. Leaderships must move before it.
func TestManyLeadershipsMoveBeforeTheAnnouncement(t *testing.T) {
	if testing.Short() {
		t.Skip("creates 30,000 replicas")
	}
	nodes := startAll(t, threeConfigs(t)...)
	defer func() {
		var stopping sync.WaitGroup
		for _, n := range nodes {
			stopping.Go(func() { stopNode(t, n) })
		}
		stopping.Wait()
	}()
	const topics, partitions = 11, 1000
	for i := range topics {
		create(t, nodes[0], fmt.Sprint("t", i), partitions)
	}
	at := (controllerOf(nodes) + 1) % len(nodes)
	n, other := nodes[at], nodes[(at+1)%len(nodes)]
	led := func() (count int) {
		for topic := range other.meta.Image().Topics() {
			for _, p := range topic.Partitions {
				if p.Leader == n.id.NodeID {
					count++
				}
			}
		}
		return count
	}
	poll.True(t, time.Minute, "all replicas exist", func() bool {
		return !slices.ContainsFunc(nodes, func(n *Node) bool { return len(n.replicas.All()) < topics*partitions }) &&
			slices.ContainsFunc(n.replicas.All(), (*replica.Replica).Leads)
	})
	ctx, cancel := context.WithCancel(t.Context())
	var resigning sync.WaitGroup
	defer resigning.Wait()
	defer cancel()
	before := led()
	resigning.Go(func() { _ = n.broker.Resign(ctx) }) // it never fails
	poll.True(t, time.Minute, "the stop is announced", func() bool {
		return other.meta.Image().Broker(n.id.NodeID).Stopping
	})
	if after := led(); after >= before {
		t.Errorf("the node led %d partitions, and still %d when its stop was announced", before, after)
	}
	poll.True(t, time.Minute, "the node leads nothing", func() bool { return led() == 0 })
}
