package admission

import (
	"context"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/shellword"
)

// reportCopyFor is how long a refusal of checkCopy is reported. A process that still runs tries again every second.
const reportCopyFor = 5 * time.Second

// possibleCopy is a refusal of checkCopy.
type possibleCopy struct {
	state string // chronikapi.PeerMoved or PeerSnapshot
	from  string // the last registered address
	err   error
	at    time.Time
}

// checkCopy refuses a process that may run on a copy of a running node's disk (H2). It comes before the log records the process: otherwise a
// start on a copy would get the original disk banned (M15).
func (g *Guard) checkCopy(h *peer.Hello) error {
	if slices.Contains(g.log.Status().Banned, h.Member) {
		return nil // the log refuses it, and the advice of these checks would be wrong
	}
	last, unproven := unprovenMove(h, g.nodes.Registration(h.Member))
	c := possibleCopy{state: chronikapi.PeerSnapshot, from: last.Address, err: g.runs.check(h)}
	if c.err == nil && unproven {
		c.state, c.err = chronikapi.PeerMoved, g.checkMove(h, last)
	}
	c.at = time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	if c.err == nil {
		delete(g.copies, h.Member.NodeID)
	} else if g.log.Image().Node(h.Member.NodeID) != nil { // which bounds the map
		g.copies[h.Member.NodeID] = c
	}
	return c.err
}

// refusedCopy returns the refusal of checkCopy for a node, if it is recent.
func (g *Guard) refusedCopy(node int32) (possibleCopy, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	c, ok := g.copies[node]
	return c, ok && time.Since(c.at) < reportCopyFor
}

// learnCheckpoints records the checkpoints in the greeting of an accepted process. This node may have been down when they were taken, and
// have accepted a snapshot since: that one is disconnected, and refused when it returns.
func (g *Guard) learnCheckpoints(h *peer.Hello) {
	if h.Marks == nil {
		return
	}
	g.runs.record(peer.Checkpoint{Member: h.Member, Boot: h.Boot, TimeMs: h.Marks.CheckpointMs})
	for _, c := range h.Marks.Others {
		if g.nodes.Disk(c.Member.NodeID) != c.Member.DiskID {
			continue // one of the two nodes has missed a change of the members
		}
		g.runs.record(c)
		if p := g.mesh.Peer(c.Member.NodeID); (p.In || p.Out) && g.runs.check(&p.Hello) != nil {
			g.mesh.HangUp(c.Member, 0)
		}
	}
}

// Registration returns the last registration of a disk in this node's metadata. It is zero if there is none.
func (n *Nodes) Registration(m peer.Member) peer.Registration {
	im := n.log.Image()
	b := im.Broker(m.NodeID)
	if b == nil || b.DiskID != m.DiskID {
		return peer.Registration{}
	}
	return peer.Registration{Epoch: b.Epoch, Nonce: b.Nonce(), Address: n.Address(im, m.NodeID, metadata.ListenerWAL)}
}

// checkMove refuses an unproven move, unless the process also answers at the last registered address.
func (g *Guard) checkMove(h *peer.Hello, last peer.Registration) error {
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
