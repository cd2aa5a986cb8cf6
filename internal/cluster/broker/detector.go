package broker

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/membership"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// DetectorOptions configure a Detector.
type DetectorOptions struct {
	Self metadata.Voter
	Log  *metalog.Log
	Mesh *peer.Mesh
	// Suspected receives a value when a process of another node may have ended. Without it the detector only polls.
	Suspected <-chan struct{}
	Logger    *slog.Logger
}

// Detector determines which processes of other nodes have ended or are silent, and whether a majority of the voters agrees. Its methods may
// be called from any goroutine.
type Detector struct {
	o         DetectorOptions
	began     time.Time
	members   atomic.Pointer[membership.Membership] // nil until this node takes part in elections
	inquiries inquiries
	asked     questions
	trips     roundTrips
	backing   backing // used while this node is the controller
}

// NewDetector returns a detector for this node.
func NewDetector(o DetectorOptions) *Detector { return &Detector{o: o, began: time.Now()} }

// Serve starts answering queries from the detectors of other nodes.
func (d *Detector) Serve() {
	d.o.Mesh.Handle(peer.MethodFollows, peer.Handler(d.handleFollows))
	d.o.Mesh.Handle(peer.MethodSuspect, peer.Handler(d.handleSuspect))
	d.o.Mesh.Handle(peer.MethodAlive, handleAlive)
}

// leading reports whether this node is Raft's leader.
func (d *Detector) leading() bool {
	members := d.members.Load()
	return members != nil && members.Leading()
}

// SetMembership makes this node take part in elections from now on.
func (d *Detector) SetMembership(m *membership.Membership) { d.members.Store(m) }

// Silent returns the time since this process last received anything from a node, also after the connections have closed (H9). A node that
// was never connected counts as silent since this process started.
func (d *Detector) Silent(node int32) time.Duration {
	p := d.o.Mesh.Peer(node)
	if heardMs := max(p.HeardMs, p.LastHeardMs); heardMs != 0 {
		return max(0, time.Since(time.UnixMilli(heardMs)))
	}
	return time.Since(d.began)
}

// Suspects returns the nodes to which this node was connected and has lost the connections in both directions.
func (d *Detector) Suspects() []int32 {
	var ids []int32
	for _, p := range d.o.Mesh.Peers() {
		if p.Hello.Nonce != 0 && !p.Out && !p.In {
			ids = append(ids, p.Node)
		}
	}
	return ids
}

// Ended returns the nonces of other nodes' processes that have certainly ended.
func (d *Detector) Ended() map[int32][]uint64 {
	var ended map[int32][]uint64
	for _, p := range d.o.Mesh.Peers() {
		var nonces []uint64
		if p.Gone() {
			nonces = append(nonces, p.Hello.Nonce)
		}
		for _, boot := range p.Hello.Boots { // all starts of this disk; the last one is the current process
			if boot.Nonce != p.Hello.Nonce && boot.Member == p.Hello.Member {
				nonces = append(nonces, boot.Nonce)
			}
		}
		if len(nonces) > 0 {
			if ended == nil {
				ended = map[int32][]uint64{}
			}
			ended[p.Node] = nonces
		}
	}
	return ended
}

// HandOver transfers the leadership of the metadata log to the voter with the longest log. It does nothing if Raft's leader is not this
// node: the next leader's claim replaces this one then.
func (d *Detector) HandOver(ctx context.Context, reason string) {
	members := d.members.Load()
	if members == nil || !members.Leading() {
		return
	}
	st := d.o.Log.Status()
	to, ok := d.bestPeer(&st)
	if !ok {
		return // no voter is reachable; one that is will be elected
	}
	if err := members.HandOver(ctx, to.NodeID, to.DiskID); err != nil {
		d.o.Logger.Warn("leadership transfer failed", "reason", reason, "to", to.NodeID, "error", err)
	}
}

// bestPeer returns the reachable voter with the longest known log. If none is reachable at the wal port it returns one of the others,
// because Raft may still reach it.
func (d *Detector) bestPeer(st *metalog.Status) (best membership.Member, ok bool) {
	match := int64(-1)
	var away []metalog.Member
	for _, v := range st.Voters.Members {
		p := d.o.Mesh.Peer(v.NodeID)
		if v == d.o.Self {
			continue
		}
		if !p.Out && !p.In {
			away = append(away, v)
			continue
		}
		has := int64(0)
		for _, f := range st.Followers {
			if f.Member == v && !f.Faulty {
				has = f.Match
			}
		}
		if has > match {
			best, match, ok = membership.Member{NodeID: v.NodeID, DiskID: v.DiskID}, has, true
		}
	}
	if !ok && len(away) > 0 {
		v := away[rand.IntN(len(away))]
		best, ok = membership.Member{NodeID: v.NodeID, DiskID: v.DiskID}, true
	}
	return best, ok
}

// rank returns this node's position among the voters other than without, ordered by id.
func (d *Detector) rank(without int32) int {
	var ids []int32
	for _, v := range d.o.Log.Status().Voters.Members {
		if v.NodeID != without {
			ids = append(ids, v.NodeID)
		}
	}
	slices.Sort(ids)
	return max(0, slices.Index(ids, d.o.Self.NodeID))
}
