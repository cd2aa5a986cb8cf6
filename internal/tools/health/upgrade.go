package health

import (
	"fmt"
	"strings"
)

// disabledBelow says what a cluster lacks until a metadata.version is finalized, the most consequential first.
var disabledBelow = []struct {
	version int32
	text    string
}{
	{2, "deleted topics cannot be restored"},
	{1, "replicas cannot move, and nodes cannot join or leave"},
	{2, "there are no transactions or compacted topics"},
	{3, "there are no users, ACLs or quotas"},
	{4, "a leader that half works is not replaced"},
	{4, "compression.type, unclean.leader.election.enable and replication throttles have no effect"},
	{5, "damaged ranges cannot be repaired from other replicas or discarded"},
	{6, "a new controller has to check again which backups are damaged"},
	{6, "a damaged record that is not committed can fill a node's WAL"},
}

// judgeUpgrade reports a metadata.version that some node supports and that is not finalized. That is the normal state during a rolling
// upgrade, so the cluster stays healthy.
func (s *Status) judgeUpgrade(f *Facts) {
	var finalized, latest int32
	for _, n := range f.Nodes {
		finalized, latest = max(finalized, n.FinalizedVersion), max(latest, n.LatestVersion)
	}
	if finalized >= latest {
		return
	}
	var pending []int32
	for _, id := range f.ids() {
		if f.Nodes[id].LatestVersion < latest {
			pending = append(pending, id)
		}
	}
	var lacks []string
	for _, d := range disabledBelow {
		if finalized < d.version && d.version <= latest {
			lacks = append(lacks, d.text)
		}
	}
	text := fmt.Sprintf("the upgrade is not finalized (metadata.version %d of %d)", finalized, latest)
	if len(lacks) > 0 {
		text += ": " + strings.Join(lacks, "; ")
	}
	s.add(Finding{Code: UpgradeUnfinalized, Severity: Healthy, Nodes: pending, Text: text})
}
