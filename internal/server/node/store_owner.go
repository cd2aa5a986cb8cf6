package node

import (
	"context"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
)

// buildOwner creates what checks and advances the object owner (S6). A node without [store] answers the others, and can give up the store.
func (n *Node) buildOwner() {
	peers := &owner.Peers{NodeID: n.id.NodeID, Mesh: n.mesh, Replicas: n.replicas, Meta: n.meta, Section: n.remote.objects != nil}
	n.remote.logs = peers
	n.remote.forgetter = &owner.Forgetter{Controller: n.controller.Store, Image: n.meta.Image, Ask: peers.Holdings, Parallel: inParallel, Logger: n.logger}
	peers.Serve()
	if n.remote.objects == nil {
		return
	}
	keeper := owner.NewKeeper(owner.Options{
		Prefix: owner.Prefix{Store: n.remote.objects, ClusterID: n.id.ClusterID, Log: owner.NodeLog{Peers: peers}, NowMs: n.stampMs,
			Serials: &owner.Serials{WentBack: func() { n.remote.backups.StoreWentBack() }}},
		Probe: n.probeStore, Record: n.controller.Store.CreateStore, Every: 5 * time.Minute / time.Duration(n.remote.speedup), Logger: n.logger})
	n.remote.owner = keeper
	n.meta.SubscribeRole(keeper.Lead)
	n.meta.Subscribe(func(_, _ *metadata.Image, d *metadata.Delta) {
		if len(d.Heads) > 0 || d.Backups || d.Cluster || len(d.Nodes) > 0 { // a new node may lack the entry that the object names
			keeper.Wake()
		}
	})
}

func (n *Node) startOwner() {
	if n.remote.owner != nil {
		n.run("store owner", n.remote.owner.Run)
	}
}

func (n *Node) probeStore(ctx context.Context) error {
	return objstore.Probe(ctx, n.remote.objects, fmt.Sprintf("%s/probe-%d", object.ClusterName(n.id.ClusterID), n.id.NodeID))
}
