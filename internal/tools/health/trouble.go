package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// causes are those of a node's own faults. Each can bring about the ones after it, so only the first that is reported counts.
var causes = []string{chronikapi.TroubleDiskHangs, chronikapi.TroubleNoMetadata, chronikapi.TroubleSlowFollower, chronikapi.TroubleSlowLeader}

// fault is what all reports of one cause say about a node.
type fault struct {
	cause         string
	peers         []int32
	lasted, delay time.Duration
	excluded      bool
	returnsIn     time.Duration // 0 while the cause persists
}

// stalls reports whether the node makes no progress, as opposed to slow progress.
func (t *fault) stalls() bool {
	return t != nil && (t.cause == chronikapi.TroubleDiskHangs || t.cause == chronikapi.TroubleNoMetadata)
}

// faults are the nodes and links that half work. A link is removed when a finding has named it.
type faults struct {
	nodes map[int32]*fault
	links []link
}

// troubles returns what all nodes report.
func (f *Facts) troubles() (all []chronikapi.Trouble) {
	for _, id := range f.ids() {
		if info := f.Nodes[id].Info; info != nil {
			all = append(all, info.Troubles...)
		}
	}
	return all
}

// findFaults merges the reports of all nodes. It ignores those about nodes that do not run: their absence is the finding.
func (f *Facts) findFaults() *faults {
	x := &faults{nodes: map[int32]*fault{}, links: f.brokenLinks()}
	for _, r := range f.troubles() {
		order := slices.Index(causes, r.Cause)
		if order < 0 || !f.runs(r.NodeID, linkSilentMs) { // the pings of such a node may be late
			continue
		}
		t := x.nodes[r.NodeID]
		if t == nil || order < slices.Index(causes, t.cause) {
			t = &fault{cause: r.Cause}
			x.nodes[r.NodeID] = t
		}
		if t.cause == r.Cause {
			t.add(&r)
		}
	}
	return x
}

func (t *fault) add(r *chronikapi.Trouble) {
	if r.Peer > 0 && !slices.Contains(t.peers, r.Peer) {
		t.peers = append(t.peers, r.Peer)
		slices.Sort(t.peers)
	}
	t.lasted = max(t.lasted, time.Duration(r.ForMs)*time.Millisecond)
	t.delay = max(t.delay, time.Duration(r.DelayMs)*time.Millisecond)
	t.returnsIn = max(t.returnsIn, time.Duration(r.ReturnsInMs)*time.Millisecond)
	t.excluded = t.excluded || r.Excluded
}

// addFenced reports a fenced node with the cause, if the other nodes know one.
func (s *Status) addFenced(f *Facts, x *faults, id int32) {
	finding := Finding{Code: NodeFenced, Severity: Degraded, Nodes: []int32{id}}
	why := "the controller has not heard from it"
	t, links := x.nodes[id], f.controllerLink(id, s.Controller)
	if t.stalls() || slices.ContainsFunc(x.of(id), func(l link) bool { return l.joins(s.Controller) }) {
		links = x.take(id)
	}
	switch {
	case t.stalls():
		finding.Cause = t.cause
		why, finding.Next = t.describe(id, links)
	case len(links) > 0:
		finding.Cause, finding.Next = chronikapi.TroubleCutOff, checkLinks(id, links)
		why = "it runs, but " + describeLinks(id, links)
	case f.runs(id, heardWithinMs):
		why, finding.Next = "it runs, but is not in service", fmt.Sprintf("wait if it is starting or stopping; otherwise read the log of node %d", id)
	}
	delete(x.nodes, id)
	finding.Text = fmt.Sprintf("node %d is fenced: %s%s", id, why, f.healing(id))
	s.add(finding)
}

// judgeFaults reports the nodes that half work and are not fenced, and then the links that no finding has named.
func (s *Status) judgeFaults(f *Facts, x *faults) {
	for _, id := range f.ids() {
		t := x.nodes[id]
		if t == nil {
			continue
		}
		finding, state := Finding{Code: NodeSlow, Severity: Degraded, Nodes: []int32{id}, Cause: t.cause}, "is slow"
		var links []link
		if t.stalls() {
			finding.Code, state, links = NodeStalled, "makes no progress", x.take(id)
		} else if t.excluded {
			state = "is kept out of the ISRs"
		}
		var why string
		why, finding.Next = t.describe(id, links)
		finding.Text = fmt.Sprintf("node %d %s: %s", id, state, why)
		if leads := f.Nodes[id].Leaders; t.cause == chronikapi.TroubleDiskHangs && t.returnsIn == 0 && leads > 0 {
			finding.Severity = Unavailable
			finding.Text += fmt.Sprintf("; it leads %s, which cannot be written", Plural(leads, "partition"))
			if f.Nodes[id].FinalizedVersion < metadata.ProgressVersion {
				finding.Next += "; kill it to let its in-sync replicas take over, because it is not fenced until the upgrade is finalized"
			}
		}
		s.add(finding)
	}
	s.judgeLinks(x)
}

// describe returns the fault of a node as a clause, and the next step. links are the node's broken links.
func (t *fault) describe(id int32, links []link) (why, next string) {
	lasted, delay := t.lasted.Round(time.Second), t.delay.Round(10*time.Millisecond)
	drain := fmt.Sprintf("chronikctl cluster drain %d", id)
	var was string
	switch t.cause {
	case chronikapi.TroubleDiskHangs:
		was, why = "its disk hung", fmt.Sprintf("its disk hangs, a write has not finished for %s", cmp.Or(t.delay.Round(time.Second), lasted))
		next = fmt.Sprintf("check the disk of node %d and the kernel's log there; the node continues when its writes finish", id)
	case chronikapi.TroubleNoMetadata:
		was, why = "it received no metadata", fmt.Sprintf("it has received no metadata from the controller for %s", lasted)
		next = fmt.Sprintf("check firewalls and routes from the controller to the wal and raft ports of node %d", id)
		if len(links) > 0 {
			why, next = why+"; "+describeLinks(id, links), checkLinks(id, links)
		}
	case chronikapi.TroubleSlowFollower:
		leaders := "its leaders"
		if len(t.peers) > 0 {
			leaders = nodeNames(t.peers)
		}
		was, why = "it was slow to acknowledge records", fmt.Sprintf("it takes %s to acknowledge records of %s, much longer than the other replicas", delay, leaders)
		next = fmt.Sprintf("check the disk of node %d (chronik_sync_seconds), and its network to %s", id, leaders)
	case chronikapi.TroubleSlowLeader:
		was, why = "its disk was slow", fmt.Sprintf("its disk takes %s for a write, much longer than those of its followers", delay)
		next = fmt.Sprintf("check the disk of node %d (chronik_sync_seconds)\nto let other nodes lead meanwhile: %s", id, drain)
	}
	if t.returnsIn > 0 {
		return fmt.Sprintf("%s; it returns in %s if it stays well", was, max(t.returnsIn.Round(time.Second), time.Second)),
			fmt.Sprintf("wait; if it happens again, check the disk and the network of node %d", id)
	}
	return why, next
}

// cause returns the finding that names the cause of a node's fault, or nil.
func (s *Status) cause(id int32) *Finding {
	for _, code := range []Code{NodeFenced, NodeStalled, NodeSlow} {
		if f := s.Finding(code, id); f != nil && f.Cause != "" {
			return f
		}
	}
	return nil
}

// discountStalled lowers the number of failures that the cluster tolerates: the metadata still counts on nodes that have stalled.
func (s *Status) discountStalled() {
	for i := range s.Findings {
		if s.Findings[i].Code == NodeStalled && s.Tolerates > 0 {
			s.Tolerates--
		}
	}
}
