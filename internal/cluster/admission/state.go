package admission

import (
	"errors"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// States returns the state of the connections to the other nodes.
func (g *Guard) States() []chronikapi.Peer {
	var all []chronikapi.Peer
	nowMs := time.Now().UnixMilli()
	st := g.log.Status()
	for _, p := range g.mesh.Peers() {
		s := chronikapi.Peer{NodeID: p.Node, Address: p.Address, State: peerState(&p, &st), HeardMsAgo: chronikapi.None}
		if p.HeardMs > 0 {
			s.HeardMsAgo = max(0, nowMs-p.HeardMs)
		}
		if p.Err != nil {
			s.Error = p.Err.Error()
		}
		if c, ok := g.refusedCopy(p.Node); ok && !p.Out && !p.In {
			s.State, s.Address, s.Error = c.state, c.from, c.err.Error()
		}
		all = append(all, s)
	}
	return all
}

func peerState(p *peer.PeerStatus, st *metalog.Status) string {
	banned := func(m metalog.Member) bool { return m.NodeID == p.Node && st.Voters.Has(m) } // former members do not matter
	var r *peer.Refusal
	switch {
	case slices.ContainsFunc(st.Banned, banned):
		return chronikapi.PeerBanned
	case (p.Out || p.In) && p.Hello.Founding:
		return chronikapi.PeerEmpty
	case errors.As(p.Err, &r) && r.Remote && (r.Code == peer.RefusedBoot || r.Code == peer.RefusedSnapshot):
		return chronikapi.PeerRefuses
	case p.Out && p.In:
		return chronikapi.PeerConnected
	case p.Out || p.In:
		return chronikapi.PeerHalf
	case p.Refused:
		return chronikapi.PeerRefused
	}
	return chronikapi.PeerUnreachable
}
