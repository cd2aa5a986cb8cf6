package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

func findingLine(code string, count int) string {
	return fmt.Sprintf("chronik_findings{code=%q} %d", code, count)
}

// The first scrape of a node has a fresh verdict, so each stage asks another node.
func TestNodesReportTheFindingsWithAndWithoutAQuorum(t *testing.T) {
	t.Parallel()
	c := testcluster.StartCluster(t, 3, testcluster.Options{})
	body := c.Nodes[2].AwaitMetrics(time.Minute, `chronik_status{verdict="HEALTHY"} 1`, `chronik_status{verdict="UNKNOWN"} 0`, "chronik_status_answering_nodes 3",
		"chronik_status_tolerated_failures 1", findingLine("no-quorum", 0), findingLine("metadata-diverged", 0))
	if strings.Contains(body, `chronik_requests_total{api="NodeInfo"}`) || !strings.Contains(body, "\nchronik_connections_accepted_total 0\n") {
		t.Errorf("the survey counts as a client:\n%s", body)
	}

	c.Nodes[2].Kill()
	c.Nodes[1].AwaitMetrics(time.Minute, `chronik_status{verdict="HEALTHY"} 0`, "chronik_status_answering_nodes 2", "chronik_status_tolerated_failures 0", findingLine("no-quorum", 0))

	c.Nodes[1].Kill()
	c.Nodes[0].AwaitMetrics(time.Minute, `chronik_status{verdict="UNAVAILABLE"} 1`, "chronik_status_answering_nodes 1", findingLine("no-quorum", 1),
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
	c.Nodes[0].AwaitMetrics(time.Minute, `chronik_status{verdict="DEGRADED"} 1`, findingLine("node-disk-full", 1), `chronik_node_findings{code="node-disk-full",node_id="2"} 1`)
}

// The survey of a node has no client whose rights could hide a topic.
func TestFindingsIncludeDifferencesFromBeforeTheStart(t *testing.T) {
	t.Parallel()
	c := testcluster.StartCluster(t, 1, testcluster.Options{})
	s := c.Nodes[0]
	produce(t, s, "t", 0, 10)
	out, _ := c.Ctl(t.Context(), "topic describe t -o json")
	id := regexp.MustCompile(`"(?:id|topicId)": *("[^"]+")`).FindStringSubmatch(out)
	if id == nil {
		t.Fatal(out)
	}
	s.Kill()
	list := `[{"Topic":` + id[1] + `,"Partition":0,"From":0,"To":5,"Other":2}]`
	if err := os.WriteFile(filepath.Join(s.Dir, "differences.json"), []byte(list), 0o600); err != nil {
		t.Fatal(err)
	}
	s.Restart()
	s.AwaitMetrics(time.Minute, findingLine("replicas-differ", 1))
}
