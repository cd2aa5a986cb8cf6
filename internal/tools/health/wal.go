package health

import (
	"fmt"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// judgeWALs reports the nodes that have found damage in their WAL and have not recycled it yet.
func (s *Status) judgeWALs(f *Facts) {
	for _, t := range f.troubles() {
		if t.Cause != chronikapi.TroubleWALDamaged && t.Cause != chronikapi.TroubleWALBlocked {
			continue
		}
		n := f.Nodes[t.NodeID]
		if n == nil {
			continue
		}
		finding := Finding{
			Code:     NodeWALDamaged,
			Severity: Degraded,
			Nodes:    []int32{n.ID},
			Text:     fmt.Sprintf("node %d has damage in its write-ahead log (WAL), and may not start again until it has replaced that part", n.ID),
			Next:     freeWAL(n),
		}
		if t.Cause == chronikapi.TroubleWALBlocked {
			finding.Text = fmt.Sprintf("node %d accepts no records: its write-ahead log (WAL) is full, because a damaged part cannot be replaced", n.ID)
			if n.Leaders > 0 {
				finding.Severity = Unavailable
				finding.Text += fmt.Sprintf("; it leads %s, which cannot be written", Plural(n.Leaders, "partition"))
			}
		}
		s.add(finding)
	}
}

// freeWAL returns what lets a node replace the damaged part of its WAL.
func freeWAL(n *Node) string {
	lines := []string{fmt.Sprintf("keep node %d running: it usually replaces the damaged part within seconds", n.ID)}
	if n.DiskFull || n.NearlyFull() {
		lines = append(lines, "it needs free space on its disk for that")
	}
	if n.FinalizedVersion < metadata.WALDamageVersion {
		lines = append(lines, "damaged records that are not committed can be replaced only after: "+cli.Ctl("cluster upgrade").With("--finalize").String())
	}
	lines = append(lines, "if it stays, follow the advice for the damaged partitions of this node; its log names the one that it waits for")
	return strings.Join(lines, "\n")
}
