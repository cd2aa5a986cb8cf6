package health

import (
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// heardWithinMs is how recently another node must have heard from a node that counts as running. Nodes ping each other every second, and a
// frozen one has been silent for the two seconds that the tool has waited for it.
const heardWithinMs = 1500

// consultWitnesses decides for the nodes that this tool cannot ask whether they run.
func (f *Facts) consultWitnesses() {
	for id, n := range f.Nodes {
		if n.State != Unreachable {
			continue
		}
		n.Running = slices.ContainsFunc(f.Witnesses, func(w *chronikapi.NodeInfoResponse) bool {
			return w.NodeID == id || slices.ContainsFunc(w.Peers, func(p chronikapi.Peer) bool {
				return p.NodeID == id && p.State == chronikapi.PeerConnected && p.HeardMsAgo >= 0 && p.HeardMsAgo <= heardWithinMs
			})
		})
		if n.Unlisted && n.Running {
			n.State, n.Running = Up, false
		}
	}
}

// unconfirmed reports whether only this tool has found a node to be down.
func (f *Facts) unconfirmed(id int32) bool {
	return f.Nodes[id].State == Unreachable && len(f.Witnesses) == 0
}

// addUnreachable reports a node that is registered and has not answered.
func (s *Status) addUnreachable(n *Node) {
	switch {
	case n.Unlisted:
		s.addNode(NodeUnreachable, n.ID, fmt.Sprintf("node %d does not answer the other nodes", n.ID))
	case !n.Running:
		s.addNode(NodeUnreachable, n.ID, fmt.Sprintf("node %d at %s does not answer: %s", n.ID, n.Address, n.Error))
	default:
		text := fmt.Sprintf("node %d runs, but cannot be reached from here at its advertised address %s: %s", n.ID, n.Address, n.Error)
		if n.Leaders > 0 {
			text += fmt.Sprintf("; it leads %s, which clients here cannot use", Plural(n.Leaders, "partition"))
		}
		s.addNode(AddressUnreachable, n.ID, text)
	}
}

// judgeUnlisted reports the running nodes that have no address on this tool's listener, as with the admin socket. Only a node itself knows
// whether its replicas are damaged or its disk is full. That is only a note, because scripts check the exit code through the socket.
func (s *Status) judgeUnlisted(f *Facts) {
	if ids := f.runningUnlisted(); len(ids) > 0 {
		s.add(Finding{Code: NodesUnlisted, Severity: Healthy, Nodes: ids,
			Text: fmt.Sprintf("%s running, but without an address on this listener: full disks and damaged replicas there are not seen", nodesAre(ids))})
	}
}

func (f *Facts) runningUnlisted() (ids []int32) {
	for _, id := range f.ids() {
		if n := f.Nodes[id]; n.Unlisted && n.State == Up {
			ids = append(ids, id)
		}
	}
	return ids
}

// RequireAnswers makes the facts incomplete if an unlisted node runs. For a user of the admin socket that is only a note; a monitor that
// asks all nodes must not call a cluster healthy without having seen their disks.
func (f *Facts) RequireAnswers() {
	f.consultWitnesses()
	if ids := f.runningUnlisted(); len(ids) > 0 {
		f.Gap = &Gap{Text: fmt.Sprintf("%s running, but without reporting full disks and damaged replicas", nodesAre(ids))}
	}
}
