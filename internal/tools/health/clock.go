package health

import (
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

const setClock = "timedatectl set-ntp true"

// judgeClocks reports wrong clocks (F13), and nodes whose expiry waits (F14). It sets the next steps itself.
func (s *Status) judgeClocks(f *Facts) {
	for _, t := range f.troubles() {
		x := clockFinding(&t)
		if x.Code != "" && f.runs(t.NodeID, linkSilentMs) && s.Finding(x.Code, x.Nodes[0]) == nil {
			s.add(x)
		}
	}
}

// clockFinding returns the finding for a trouble. It has no code if the trouble is not about a clock.
func clockFinding(t *chronikapi.Trouble) Finding {
	id := t.NodeID
	x := Finding{Code: ClockWrong, Severity: Degraded, Nodes: []int32{id}, Next: fmt.Sprintf("correct the clock on node %d: %s", id, setClock)}
	switch t.Cause {
	case chronikapi.TroubleClockWrong:
		x.Text = fmt.Sprintf("the clock of node %d is %s ahead of the other nodes", id, clockSpan(t.DelayMs))
		if t.DelayMs < 0 {
			x.Text = fmt.Sprintf("the clock of node %d is %s behind the other nodes: data that it leads expires that much later", id, clockSpan(-t.DelayMs))
		}
	case chronikapi.TroubleClocksDiffer:
		x.Nodes = []int32{min(id, t.Peer), max(id, t.Peer)}
		x.Text = fmt.Sprintf("the clock of node %d is %s ahead of node %d, and no majority shows which is right", id, clockSpan(t.DelayMs), t.Peer)
		x.Next = fmt.Sprintf("compare the clocks of nodes %s, and correct the wrong one: %s", IDs(x.Nodes), setClock)
	case chronikapi.TroubleClockJumped:
		return expiryWaits(t, "its clock has jumped", "wait, or restart the node")
	case chronikapi.TroubleLongOff:
		return expiryWaits(t, "by its clock, it has started over a day after its last write", "wait")
	case chronikapi.TroubleClockAlone:
		return expiryWaits(t, "it cannot read the clock of another node", "wait, or start another node")
	default:
		return Finding{}
	}
	return x
}

// expiryWaits returns a note if the wait ends by itself.
func expiryWaits(t *chronikapi.Trouble, why, ifRight string) Finding {
	x := Finding{Code: ExpiryWaits, Severity: Degraded, Nodes: []int32{t.NodeID},
		Text: fmt.Sprintf("node %d deletes nothing by time: %s", t.NodeID, why),
		Next: fmt.Sprintf("start another node, or check that node %d can open new connections to the wal ports of the others", t.NodeID)}
	if t.ReturnsInMs > 0 {
		x.Severity, x.Text = Healthy, fmt.Sprintf("node %d deletes nothing by time for another %s: %s", t.NodeID, clockSpan(t.ReturnsInMs), why)
		x.Next = fmt.Sprintf("if the clock of node %d is right, %s; otherwise correct it now: %s", t.NodeID, ifRight, setClock)
	}
	return x
}

func clockSpan(ms int64) string {
	const dayMs = 24 * 3600 * 1000
	if ms >= 2*dayMs {
		return Plural(int((ms+dayMs/2)/dayMs), "day")
	}
	return max(time.Duration(ms)*time.Millisecond, time.Second).Round(time.Second).String()
}
