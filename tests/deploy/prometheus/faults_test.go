//go:build deploy

package prometheus

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// awaitScrape waits until one scrape of a node has all of some lines.
func awaitScrape(t *testing.T, s *testcluster.Server, lines ...string) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(time.Second) {
		_, body, err := s.Get("/metrics")
		if !slices.ContainsFunc(lines, func(line string) bool { return !strings.Contains(body, "\n"+line+"\n") }) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("expected %q, got %q, %v", lines, matches(`(?m)^(chronik_(?:status|findings|node_findings).* [1-9].*)$`, body), err)
		}
	}
}

// The rules rely on this: a node that is cut off reaches fewer nodes than those that are right.
func TestViewsOfNodesThatAreCutOffOrFrozen(t *testing.T) {
	t.Parallel()
	const (
		healthy = `chronik_status{verdict="HEALTHY"} 1`
		fenced  = `chronik_node_findings{code="node-fenced",node_id="3"} 1`
	)
	c := testcluster.StartCluster(t, 3, testcluster.Options{Proxied: true})
	awaitScrape(t, c.Nodes[2], healthy, "chronik_status_answering_nodes 3")
	for other := range 2 {
		c.Net.Cut(2, other)
		c.Net.Cut(other, 2)
	}
	awaitScrape(t, c.Nodes[0], fenced, "chronik_status_answering_nodes 2", `chronik_findings{code="no-quorum"} 0`)
	awaitScrape(t, c.Nodes[2], "chronik_status_answering_nodes 1", `chronik_findings{code="no-quorum"} 1`)
	c.Net.Heal()
	awaitScrape(t, c.Nodes[0], healthy)

	if err := c.Nodes[2].Pause(); err != nil {
		t.Fatal(err)
	}
	awaitScrape(t, c.Nodes[0], fenced, `chronik_status{verdict="DEGRADED"} 1`)
	if err := c.Nodes[2].Cont(); err != nil {
		t.Fatal(err)
	}
	awaitScrape(t, c.Nodes[2], healthy)
}
