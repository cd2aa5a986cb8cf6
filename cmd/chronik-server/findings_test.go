package main

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// awaitMetrics waits until one scrape of a node has all of some lines.
func awaitMetrics(t *testing.T, s *testcluster.Server, lines ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for ; ; time.Sleep(100 * time.Millisecond) {
		_, body, err := s.Get("/metrics")
		missing := ""
		for _, line := range lines {
			if !strings.Contains(body, "\n"+line+"\n") {
				missing = line
			}
		}
		if missing == "" {
			return body
		}
		if ctx.Err() != nil {
			t.Fatalf("no %s (%v) in:\n%s", missing, err, body)
		}
	}
}

func findingLine(code string, count int) string {
	return fmt.Sprintf("chronik_findings{code=%q} %d", code, count)
}

// The first scrape of a node has a fresh verdict, so each stage asks another node.
func TestNodesReportTheFindingsWithAndWithoutAQuorum(t *testing.T) {
	t.Parallel()
	c := testcluster.StartCluster(t, 3, testcluster.Options{})
	body := awaitMetrics(t, c.Nodes[2], `chronik_status{verdict="HEALTHY"} 1`, `chronik_status{verdict="UNKNOWN"} 0`, "chronik_status_answering_nodes 3",
		"chronik_status_tolerated_failures 1", findingLine("no-quorum", 0), findingLine("metadata-diverged", 0))
	if strings.Contains(body, `chronik_requests_total{api="NodeInfo"}`) || !strings.Contains(body, "\nchronik_connections_accepted_total 0\n") {
		t.Errorf("the survey counts as a client:\n%s", body)
	}

	c.Nodes[2].Kill()
	awaitMetrics(t, c.Nodes[1], `chronik_status{verdict="HEALTHY"} 0`, "chronik_status_answering_nodes 2", "chronik_status_tolerated_failures 0", findingLine("no-quorum", 0))

	c.Nodes[1].Kill()
	awaitMetrics(t, c.Nodes[0], `chronik_status{verdict="UNAVAILABLE"} 1`, "chronik_status_answering_nodes 1", findingLine("no-quorum", 1),
		`chronik_node_findings{code="node-unreachable",node_id="2"} 1`)
}

// Only a node itself knows that its disk is full.
func TestFindingsIncludeTheDisksOfOtherNodes(t *testing.T) {
	t.Parallel()
	c := testcluster.StartCluster(t, 3, testcluster.Options{NodeConfig: func(node int) string {
		if node == 1 {
			return fmt.Sprintf("min_free_bytes = %d\n", int64(1)<<60)
		}
		return ""
	}})
	awaitMetrics(t, c.Nodes[0], `chronik_status{verdict="DEGRADED"} 1`, findingLine("node-disk-full", 1), `chronik_node_findings{code="node-disk-full",node_id="2"} 1`)
}
