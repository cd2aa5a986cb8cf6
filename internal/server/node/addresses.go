package node

import (
	"cmp"
	"errors"
	"net"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/membership"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// advertised returns the addresses at which others reach this node (H1).
func (n *Node) advertised() config.Addresses {
	entry := n.configured(n.c.NodeID)
	return config.Addresses{
		Kafka: clientAddress(n.c.Advertise.Kafka, entry.Kafka, n.ports.kafka.Addr()),
		WAL:   nodeAddress(cmp.Or(n.c.Advertise.WAL, n.c.Bind.WAL), entry.WAL, n.ports.wal.Addr()),
		Raft:  nodeAddress(cmp.Or(n.c.Advertise.Raft, n.c.Bind.Raft), entry.Raft, n.ports.raft.Addr()),
	}
}

// nodeAddress returns the address of a port for nodes as the operator wrote it, with its name unresolved. In place of a wildcard it returns
// the address in this node's entry of [[peers]], at which the other founders have reached it.
func nodeAddress(written, entry string, bound net.Addr) string {
	if peer.Wildcard(written) && entry != "" {
		return entry
	}
	return withBoundPort(written, bound)
}

// clientAddress returns the address of a listener for clients: the configured one, else the bound one. A wildcard takes its host from this
// node's entry of [[peers]].
func clientAddress(configured, entry string, bound net.Addr) string {
	address := withBoundPort(cmp.Or(configured, bound.String()), bound)
	if host, _, err := net.SplitHostPort(entry); err == nil && peer.Wildcard(address) {
		_, port, _ := net.SplitHostPort(address) // Wildcard has parsed it
		return net.JoinHostPort(host, port)
	}
	return address
}

// withBoundPort replaces port 0 by the bound port.
func withBoundPort(address string, bound net.Addr) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil || port != "0" {
		return address
	}
	_, port, _ = net.SplitHostPort(bound.String()) // a listener's address always has a port
	return net.JoinHostPort(host, port)
}

// configured returns the addresses of a node in [[peers]]. They are empty if it is not listed.
func (n *Node) configured(id int32) config.Addresses {
	for _, p := range n.c.Peers {
		if p.ID == id {
			return p.Addresses
		}
	}
	return config.Addresses{}
}

// address returns the address of a node's wal port: that of the cluster's metadata, else the configured one.
func (n *Node) address(id int32) string {
	if h := n.hello.Load(); h != nil && !h.Founding { // n.nodes is set from then on
		if a := n.nodes.Address(n.meta.Image(), id, metadata.ListenerWAL); a != "" {
			return a
		}
	}
	return n.configured(id).WAL
}

// raftAddresses returns where to dial a member of the election, the most likely address first (H2). The one in [[peers]] counts only for a
// member that was accepted on the wal port. A process that the member refuses as a possible copy does not ask for its vote.
func (n *Node) raftAddresses(m membership.Member) []string {
	stored := n.nodes.Address(n.meta.Image(), m.NodeID, metadata.ListenerRaft)
	p, entry := n.mesh.Peer(m.NodeID), n.configured(m.NodeID)
	all := []string{stored, m.Address}
	var r *peer.Refusal
	switch {
	case errors.As(p.Err, &r) && r.Remote && r.PossibleCopy():
		return nil
	case !p.Out || p.Hello.Member.DiskID != m.DiskID:
	case p.Address != n.address(m.NodeID):
		all = slices.Insert(all, 0, entry.Raft)
	default:
		all = append(all, entry.Raft)
	}
	return peer.Dialable(all...)
}
