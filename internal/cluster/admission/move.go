package admission

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/shellword"
)

// Registration returns the last registration of a disk in this node's metadata. It is zero if there is none.
func (n *Nodes) Registration(m peer.Member) peer.Registration {
	im := n.log.Image()
	b := im.Broker(m.NodeID)
	if b == nil || b.DiskID != m.DiskID {
		return peer.Registration{}
	}
	return peer.Registration{Epoch: b.Epoch, Nonce: b.Nonce(), Address: n.Address(im, m.NodeID, metadata.ListenerWAL)}
}

// checkMove refuses a process at another address than the last registered one, unless its disk is known to be complete (H2).
func (g *Guard) checkMove(h *peer.Hello) error {
	last, unproven := unprovenMove(h, g.nodes.Registration(h.Member))
	if !unproven {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	if in, err := g.mesh.Inspect(ctx, last.Address, h.Member.NodeID); err == nil && in.Hello.Nonce == h.Nonce {
		return nil // another name for the same address
	}
	return refuse(peer.RefusedMoved, "node %d has moved from %s to %s, and its directory shows no clean stop there. A copy of a running node lacks acknowledged records. "+
		"If this is the original disk, start the node with --moved-from %s", h.Member.NodeID, last.Address, h.Address, shellword.Quote(last.Address))
}

// unprovenMove reports whether a process announces another address than the last registration of its disk, without a clean stop or the
// operator's word. known is the registration in this node's metadata, which may be outdated.
func unprovenMove(h *peer.Hello, known peer.Registration) (last peer.Registration, unproven bool) {
	if h.Marks == nil { // an earlier release, which the mesh does not follow to another address
		return known, false
	}
	if last = known; h.Marks.Registered.Epoch > known.Epoch {
		last = h.Marks.Registered
	}
	stays := last.Address == "" || last.Address == h.Address || last.Nonce == h.Nonce
	return last, !stays && h.Marks.MovedFrom != last.Address && !slices.Contains(h.Marks.Stopped, last.Nonce)
}
