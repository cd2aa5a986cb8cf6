package health

import (
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/shellword"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// addPossibleCopy reports a node that others refuse because it may run on a copy of a running node's disk (H2), or that refuses
// the others as copies. It returns whether there is one.
func (s *Status) addPossibleCopy(f *Facts, id int32) bool {
	finding := Finding{Code: NodeRefused, Severity: Degraded, Nodes: []int32{id}}
	if by := f.seenAs(id, chronikapi.PeerSnapshot); len(by) > 0 {
		finding.Text = fmt.Sprintf("node %d is refused by %s: its directory is an older copy, such as a snapshot", id, nodeNames(by))
		finding.Next = fmt.Sprintf("start node %d on its newest directory, or on an empty one and run: chronikctl cluster replace-disk %d", id, id)
	} else if by := f.seenAs(id, chronikapi.PeerMoved); len(by) > 0 {
		peers := f.Nodes[by[0]].Info.Peers
		from := cli.Printable(peers[slices.IndexFunc(peers, func(p chronikapi.Peer) bool { return p.NodeID == id })].Address)
		finding.Text = fmt.Sprintf("node %d is refused by %s: it has left %s without a clean stop, so its directory may be a copy that lacks records", id, nodeNames(by), from)
		finding.Next = fmt.Sprintf("if node %d has its original disk: chronik-server start --config FILE --moved-from %s", id, shellword.Quote(from))
	} else if copies := f.seenAs(id, chronikapi.PeerRefuses); len(copies) > 0 {
		finding.Text = fmt.Sprintf("node %d refuses %s for running on older copies of their directories: it may have records that the cluster now lacks", id, nodeNames(copies))
		finding.Next = fmt.Sprintf("to keep those records, stop all nodes and continue with node %d alone, as after a lost majority. "+
			"To give them up, start it on an empty directory and run: chronikctl cluster replace-disk %d", id, id)
	} else {
		return false
	}
	s.add(finding)
	return true
}
