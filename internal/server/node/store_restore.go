package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/remote/backup/restore"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
)

// restores is this node's part in the restore of a backup (S17).
type restores struct {
	director *restore.Director
	filler   *restore.Filler
}

// buildRestores creates what fills the partitions that this node leads, and what directs a restore while it is the controller. A node
// without [store] has them too, and says why it cannot go on.
func (n *Node) buildRestores() {
	x := &n.remote.restores
	calls := &restore.Calls{NodeID: n.id.NodeID, Mesh: n.mesh, Meta: n.meta, Controller: n.controller.Restores, Groups: n.groups,
		CreateOffsetsTopic: func(ctx context.Context) error { return n.kafka.CreateOffsetsTopic(ctx) }}
	x.filler = restore.NewFiller(restore.FillerOptions{NodeID: n.id.NodeID, Image: n.meta.Image, Replicas: n.replicas, Open: n.openObjectsAt,
		Own: n.ownedStore, Report: calls.Report, MemoryShare: n.memory.Share, Logger: n.logger})
	x.director = restore.NewDirector(restore.DirectorOptions{Controller: n.controller.Restores, Calls: calls, Open: n.openObjectsAt,
		EnforcesACLs: func() bool { return n.kafka.EnforcesACLs() }, OpenWithoutACL: func() bool { return n.kafka.OpenWithoutACL() },
		Damage: n.remote.backups.Damage, SetupError: n.storeSetupError, Logger: n.logger})
	calls.Activity = x.filler.Activity
	calls.Serve()
	n.meta.Subscribe(x.filler.Apply)
	n.meta.Subscribe(x.director.Apply)
	n.meta.SubscribeRole(x.director.Lead)
}

func (n *Node) startRestores() {
	n.run("restored partitions", n.remote.restores.filler.Run)
	n.run("restore", n.remote.restores.director.Run)
}

// ownedStore returns the node's store if the cluster owns its prefix (S6).
func (n *Node) ownedStore(ctx context.Context) (objstore.Store, error) {
	if n.remote.owner == nil {
		return nil, fmt.Errorf("node %d has no [store] section in its configuration", n.id.NodeID)
	}
	_, err := n.remote.owner.Check(ctx)
	return n.remote.objects, err
}

// storeSetupError returns the cause of the last failure to create or check the object owner, or nil.
func (n *Node) storeSetupError() error {
	if n.remote.owner == nil {
		return nil
	}
	if err := n.remote.owner.Stats().Err; !errors.Is(err, owner.ErrNotCreated) {
		return err
	}
	return nil
}
