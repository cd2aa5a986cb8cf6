package node

import (
	"context"
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/founding"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/version"
)

// ErrRemoved is returned when the cluster has removed this node, or replaced its disk.
var ErrRemoved = errors.New("removed from the cluster")

// newMesh creates this node's endpoint for connections between wal ports. Until the node has joined a cluster it only handles founding.
func (n *Node) newMesh() *peer.Mesh {
	m := peer.New(peer.Options{
		Listener:   n.nodeListener("wal", n.ports.wal),
		Dial:       n.nodeDialer("wal"),
		Hello:      n.identity,
		Addr:       n.address,
		Configured: func(id int32) string { return n.configured(id).WAL },
		Admit:      func(h *peer.Hello) error { return n.guard.Admit(h) },
		Logger:     n.logger,
	})
	m.Watch(n.onPeer)
	return m
}

// identity returns the identity that this process presents to other nodes.
func (n *Node) identity() peer.Hello {
	h := *n.hello.Load()
	h.TimeMs = n.clock.OwnMs(time.Now())
	if !h.Founding { // n.meta is set from then on
		h.Offset = n.meta.Commit()
		h.Marks = n.runs.Marks()
		h.Marks.Registered, h.Marks.MovedFrom = n.nodes.Registration(h.Member), n.c.MovedFrom
	}
	return h
}

// found waits until this node, whose data directory is empty, has founded or adopted the cluster of its [[peers]].
func (n *Node) found(ctx context.Context) error {
	f, err := founding.Open(founding.Options{FS: n.disk, Dir: n.c.DataDir, NodeID: n.c.NodeID, Peers: n.c.Peers, Call: n.mesh.Call, Callers: n.callers,
		ClusterID: n.c.ClusterID, FoundAs: n.c.FoundAs, Addresses: n.advertised(), NowMs: func() int64 { return time.Now().UnixMilli() }, Logger: n.logger})
	if err != nil {
		return err
	}
	endpoints, err := n.endpoints()
	if err != nil {
		return err
	}
	hello := &peer.Hello{Member: f.Member(), Endpoints: endpoints, Nonce: n.nonce, Version: version.Version, MetadataMax: metadata.LatestVersion, Founding: true,
		Joins: n.c.ClusterID, Rack: new(n.c.Kafka["broker.rack"])}
	if free, total, err := datadir.SegmentSpace(n.disk, n.c.DataDir); err == nil {
		hello.FreeBytes, hello.TotalBytes, hello.DiskFull = int64(free), int64(total), int64(free) < n.c.MinFreeBytes
	}
	if hello.StoreURL = new(""); n.remote.objects != nil {
		*hello.StoreURL = n.remote.objects.String()
	}
	n.hello.Store(hello)
	f.Serve(n.mesh.Handle)
	var founders []int32
	for _, p := range n.c.Peers {
		if p.ID != n.c.NodeID {
			founders = append(founders, p.ID)
		}
	}
	n.mesh.SetPeers(founders)
	n.run("mesh", n.mesh.Run)
	return f.Run(ctx)
}

// callers returns the members of a cluster that are connected to this node.
func (n *Node) callers() (ids []int32) {
	for _, p := range n.mesh.Peers() {
		if p.In && !p.Hello.Founding {
			ids = append(ids, p.Node)
		}
	}
	return ids
}

// join announces this process to the other nodes and keeps connections to all of them.
func (n *Node) join() {
	connected := n.hello.Load() != nil // since founding
	n.hello.Store(&peer.Hello{ClusterID: n.id.ClusterID, Genesis: n.genesis.Hash(), Member: n.self(), Boot: n.id.Boot, Nonce: n.nonce,
		Address: n.advertised().WAL, Boots: n.meta.Boots(), Version: version.Version, MetadataMax: metadata.LatestVersion,
		StreamVersion: peer.StreamVersion})
	founding.Founded(n.id, n.genesis, n.nodes.Disk).Serve(n.mesh.Handle)
	if from, to := n.nodes.Registration(n.self()).Address, n.advertised().WAL; from != "" && from != to && !n.single() {
		n.logger.Info("wal address changed; unless the old one still leads here, the other nodes need the new one in [[peers]]", "from", from, "to", to)
	}
	n.runs.Serve(n.mesh)
	n.detector.Serve()
	n.nodes.Connect()
	if connected {
		n.mesh.Renew()
	} else {
		n.run("mesh", n.mesh.Run)
	}
}

// founded reports whether this disk is in the genesis of the cluster. Others were admitted later.
func (n *Node) founded() bool { return n.genesis.Has(n.self()) }

// single reports whether this node is the whole cluster, as far as it knows.
func (n *Node) single() bool {
	nodes := 0
	for range n.meta.Image().Nodes() {
		nodes++
	}
	return n.founded() && len(n.genesis.Founders) == 1 && nodes <= 1
}

// onPeer wakes the detector when a process may have ended, and ends the membership of this node when the cluster has removed it.
func (n *Node) onPeer(e peer.Event) {
	var r *peer.Refusal
	if e.Kind == peer.Incompatible && errors.As(e.Err, &r) && r.Remote && r.Code == peer.RefusedRemoved {
		go n.leave(r) // it writes to the disk
		return
	}
	if e.Kind == peer.Connected && e.Out {
		n.clock.Wake()
	}
	if e.Kind == peer.Refused || e.Kind == peer.OtherNonce {
		select {
		case n.suspected <- struct{}{}:
		default:
		}
	}
}

// leave ends this node's membership, because another node refuses its disk permanently. The data stays; see founding.Leave.
func (n *Node) leave(r *peer.Refusal) {
	n.leaving.Do(func() {
		if err := founding.Leave(n.disk, n.c.DataDir, n.id); err != nil {
			n.fatal(err)
			return
		}
		n.logger.Warn("removed from the cluster, closing to clients; the data is kept", "node", n.id.NodeID, "disk", n.id.DiskID, "cluster", n.id.ClusterID,
			"reason", r.Text)
		n.serving.Store(false)
		close(n.removed)
	})
}

// Removed returns a channel that is closed when the cluster has removed this node. The caller should then restart the
// node, which waits to be admitted again.
func (n *Node) Removed() <-chan struct{} { return n.removed }
