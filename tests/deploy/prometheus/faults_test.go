//go:build deploy

package prometheus

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// The rules rely on this: a node that is cut off reaches fewer nodes than those that are right.
func TestViewsOfNodesThatAreCutOffOrFrozen(t *testing.T) {
	t.Parallel()
	const (
		healthy = `chronik_status{verdict="HEALTHY"} 1`
		fenced  = `chronik_node_findings{code="node-fenced",node_id="3"} 1`
	)
	c := testcluster.StartCluster(t, 3, testcluster.Options{Proxied: true})
	c.Nodes[2].AwaitMetrics(patience, healthy, "chronik_status_answering_nodes 3")
	for other := range 2 {
		c.Net.Cut(2, other)
		c.Net.Cut(other, 2)
	}
	c.Nodes[0].AwaitMetrics(patience, fenced, "chronik_status_answering_nodes 2", `chronik_findings{code="no-quorum"} 0`)
	c.Nodes[2].AwaitMetrics(patience, "chronik_status_answering_nodes 1", `chronik_findings{code="no-quorum"} 1`)
	c.Net.Heal()
	c.Nodes[0].AwaitMetrics(patience, healthy)

	if err := c.Nodes[2].Pause(); err != nil {
		t.Fatal(err)
	}
	c.Nodes[0].AwaitMetrics(patience, fenced, `chronik_status{verdict="DEGRADED"} 1`)
	if err := c.Nodes[2].Cont(); err != nil {
		t.Fatal(err)
	}
	c.Nodes[2].AwaitMetrics(patience, healthy)
}
