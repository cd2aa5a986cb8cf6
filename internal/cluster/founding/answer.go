package founding

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// The RPC methods of founding. The state request is answered even after founding, because a founder that was absent asks for the genesis
// later.
const (
	methodState  = peer.MethodFound
	methodPledge = peer.MethodFound + 1
)

// Serve registers the methods that other founders call on this node, such as with peer.Mesh.Handle.
func (n *Node) Serve(handle func(peer.Method, peer.CallHandler)) {
	handle(methodState, peer.Handler(n.handleState))
	handle(methodPledge, peer.Handler(n.handlePledge))
}

// state is the founding state that a founder reports.
type state struct {
	Member  metadata.Voter `json:"member"`
	List    string         `json:"list"`
	Genesis *Genesis       `json:"genesis,omitempty"`
	// Admitted is set if the cluster has admitted the disk of the requesting node.
	Admitted bool `json:"admitted,omitempty"`
	// Known is the disk recorded for the requesting node, or zero if the node is unknown.
	Known uuid.UUID `json:"known"`
}

// state returns what this node reports to others.
func (n *Node) state() state {
	n.mu.Lock()
	defer n.mu.Unlock()
	return state{Member: n.Member(), List: n.list, Genesis: n.genesis}
}

func (n *Node) handleState(_ context.Context, from *peer.Hello, _ []byte) (state, error) {
	st := n.state()
	if n.known != nil && from != nil {
		st.Known = n.known(from.Member.NodeID)
		st.Admitted = st.Known == from.Member.DiskID
	}
	return st, nil
}

// pledgeRequest requests a pledge under a list of founders.
type pledgeRequest struct {
	List string `json:"list"`
}

// handlePledge pledges this node's disk to the lowest founder. A later pledge to another disk of that founder replaces the earlier one. A
// genesis written for the earlier disk then lacks a majority, because every node adopts only once.
func (n *Node) handlePledge(_ context.Context, from *peer.Hello, r pledgeRequest) (state, error) {
	return n.pledge(from.Member, r.List)
}

// pledge pledges this node's disk to a founder under a list of founders, and returns the resulting state.
func (n *Node) pledge(to metadata.Voter, list string) (state, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	st := state{Member: n.Member(), List: n.list, Genesis: n.genesis}
	switch {
	case n.genesis != nil:
		return st, nil // it contains the genesis
	case n.removed:
		return st, fmt.Errorf("pledge: node %d was removed from a cluster and does not found another one", n.o.NodeID)
	case n.o.ClusterID != "":
		return st, fmt.Errorf("pledge: node %d has cluster_id %s and does not found another cluster", n.o.NodeID, n.o.ClusterID)
	case list != n.list:
		return st, fmt.Errorf("pledge: node %d lists different founders than node %d", n.o.NodeID, to.NodeID)
	case to.NodeID != n.o.Peers[0].ID:
		return st, fmt.Errorf("pledge: node %d is not the lowest of the founders", to.NodeID)
	case n.draft.Pledged == to && n.draft.List == list:
		return st, nil
	}
	d := *n.draft
	d.Pledged, d.List = to, list
	if err := writeJSON(n.o.FS, filepath.Join(n.o.Dir, datadir.FoundingFile), &d); err != nil {
		return st, err
	}
	n.draft = &d
	return st, nil
}

// adopt stores a genesis as this node's own, unless it already has one.
func (n *Node) adopt(g *Genesis) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.genesis != nil {
		return nil
	}
	if err := n.setAside(); err != nil {
		return err
	}
	if err := writeJSON(n.o.FS, filepath.Join(n.o.Dir, datadir.GenesisFile), g); err != nil {
		return err
	}
	n.genesis = g
	return nil
}
