package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// judgeUnread reports the reads that have failed, because the findings that need them are missing.
func (s *Status) judgeUnread(f *Facts) {
	for _, id := range f.ids() {
		// Only Chronik's nodes have a LatestVersion, and all of them report their state.
		if n := f.Nodes[id]; n.State == Up && n.LatestVersion > 0 && n.Info == nil {
			s.add(Finding{
				Code:     NotChecked,
				Severity: Unknown,
				Unread:   true,
				Nodes:    []int32{id},
				Text:     fmt.Sprintf("node %d runs, but has not reported its state, such as a full disk or damaged replicas", id),
				Next:     fmt.Sprintf("repeat the command   (if it lasts, check the load of node %d)", id),
			})
		}
		if info := f.Nodes[id].Info; info != nil && len(info.Damaged) >= chronikapi.MaxDamaged {
			s.add(Finding{
				Code:     NotChecked,
				Severity: Unknown,
				Unread:   true,
				Nodes:    []int32{id},
				Text:     fmt.Sprintf("node %d lists only %d damaged replicas, so its other replicas are not checked", id, len(info.Damaged)),
				Next:     fmt.Sprintf("check the disk of node %d", id),
			})
		}
	}
	if s.has(NoController, NoQuorum, NodeUnreachable, NodeFenced, NodeStalled) {
		return // the verdict is not HEALTHY, and this finding is the reason for missing answers
	}
	for _, what := range slices.Sorted(maps.Keys(f.Unread)) {
		s.add(Finding{
			Code:     NotChecked,
			Severity: Healthy,
			Unread:   true,
			Text:     fmt.Sprintf("%s could not be read, and are not checked: %s", what, f.Unread[what]),
			Next:     "repeat the command",
		})
	}
}
