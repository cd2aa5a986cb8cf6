package admission

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/membership"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// handshakeTimeout bounds how long a handshake waits for the metadata log.
const handshakeTimeout = time.Second

// Guard accepts or refuses the processes that connect to this node as members of the cluster.
type Guard struct {
	log   *metalog.Log
	mesh  *peer.Mesh
	nodes *Nodes
	runs  *Runs

	mu       sync.Mutex             // protects the fields below: other nodes may be refused before the election starts
	election *membership.Membership // nil before SetElection
	pending  []metalog.Member       // disks to ban from the election when it starts
	copies   map[int32]possibleCopy // the last refusal of checkCopy for each node
}

// NewGuard returns a guard that checks processes against the records in the metadata log of nodes, and against runs.
func NewGuard(nodes *Nodes, runs *Runs) *Guard {
	return &Guard{log: nodes.log, mesh: nodes.mesh, nodes: nodes, runs: runs, copies: map[int32]possibleCopy{}}
}

// Admit implements peer.Options.Admit: it returns an error unless the process is the current one of the node id that it uses.
func (g *Guard) Admit(h *peer.Hello) error {
	if g.log.Image().IsRefused(h.Member) {
		return refuse(peer.RefusedRemoved, "disk %s of node %d was removed from the cluster or replaced, and cannot rejoin with its data",
			h.Member.DiskID, h.Member.NodeID)
	}
	behind := g.log.Commit() < h.Offset // the disk may have been replaced since; if the process leads the log, only it can say so
	for _, v := range g.log.Status().Voters.Members {
		if !behind && v.NodeID == h.Member.NodeID && v.DiskID != h.Member.DiskID {
			return refuse(peer.RefusedDisk, "node %d is a member with disk %s, not with %s: restore that disk's directory to its state when it last ran, see docs/operations.md",
				v.NodeID, v.DiskID, h.Member.DiskID)
		}
	}
	if last := len(h.Boots) - 1; last < 0 || h.Boots[last].Member != h.Member || h.Boots[last].Boot != h.Boot || h.Boots[last].Nonce != h.Nonce {
		return refuse(peer.RefusedIdentity, "its boot history does not end with the current boot")
	}
	if err := g.checkCopy(h); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	switch err := g.log.Handshake(ctx, h.Boots, h.Superseded); {
	case errors.Is(err, metalog.ErrSuperseded):
		return refuse(peer.RefusedSuperseded, "%v", err)
	case errors.Is(err, metalog.ErrBanned):
		return g.ban(h)
	case err != nil:
		return errors.Join(errors.New("the metadata log did not answer in time"), err)
	}
	g.learnCheckpoints(h)
	return nil
}

func refuse(code peer.RefusalCode, format string, args ...any) *peer.Refusal {
	return &peer.Refusal{Code: code, Text: fmt.Sprintf(format, args...)}
}

// ban refuses a process whose disk has lost promises that it made earlier. Other processes on that disk are disconnected too and are
// refused when they reconnect. The registered process keeps its connections: as a broker it is still valid.
func (g *Guard) ban(h *peer.Hello) *peer.Refusal {
	what := "was restored to an older state, or another process has run on a copy of it"
	if p := g.mesh.Peer(h.Member.NodeID); (p.In || p.Out) && p.Hello.Member == h.Member && p.Hello.Nonce != h.Nonce {
		what = "has a copy on which another process runs now (stop one of them)"
	}
	keep := uint64(0)
	if b := g.log.Image().Broker(h.Member.NodeID); b != nil {
		keep = b.Nonce()
	}
	g.mesh.HangUp(h.Member, keep)
	g.banFromElection(h.Member)
	return refuse(peer.RefusedBoot, "the disk of node %d %s. It may have forgotten promises, so it is never accepted again, not even with its newest directory; "+
		"see docs/operations.md", h.Member.NodeID, what)
}

// banFromElection excludes a disk that the metadata log has refused from elections.
func (g *Guard) banFromElection(m metalog.Member) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.election == nil {
		if !slices.Contains(g.pending, m) { // the process keeps retrying
			g.pending = append(g.pending, m)
		}
		return
	}
	g.election.Ban(membership.Member{NodeID: m.NodeID, DiskID: m.DiskID})
}

// SetElection passes the bans to the election, which has just started: earlier ones, those in the metadata log, and future ones.
func (g *Guard) SetElection(e *membership.Membership) {
	g.mu.Lock()
	banned := g.pending
	g.election, g.pending = e, nil
	g.mu.Unlock()
	for _, m := range append(banned, g.log.Status().Banned...) {
		g.banFromElection(m)
	}
}
