package node

import (
	"context"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/backup"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
	"github.com/chronik-io/chronik/internal/remote/tier/sweep"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
)

// storeWorkers is how many partitions a sweep or a claim works on at once, and how many deletes a sweep sends for each.
const storeWorkers = 4

// buildSweeps creates what sweeps (S9) and claims (S6) the store while this node is the controller. It needs the owner and the backups.
func (n *Node) buildSweeps() {
	r := &n.remote
	if r.objects == nil {
		return
	}
	speedup := time.Duration(r.speedup)
	lease, inventory := max(sweep.Lease/speedup, time.Second), catalog.Inventory{Store: r.objects, Cluster: n.id.ClusterID}
	r.sweeps = sweep.NewRunner(&sweep.Sweeper{Store: r.objects, ClusterID: n.id.ClusterID, Owner: r.owner, Catalog: inventory,
		Cluster: sweptCluster{n.controller.Store, r.backups, r.owner.Prefix().Log}, NowMs: n.stampMs, ExpiryMs: n.expiryMs, Parallel: inParallel,
		Suspect: func(topic uuid.UUID, index int32) { r.backups.Suspect(partition.ID{Topic: topic, Partition: index}) },
		GraceMs: (sweep.Grace / speedup / speedup).Milliseconds(),
		Lease: func(ctx context.Context) (context.Context, context.CancelFunc) {
			return context.WithTimeout(ctx, lease)
		}},
		n.c.Store.SweepInterval, n.logger)
	n.meta.Subscribe(r.sweeps.Apply)
	n.meta.SubscribeRole(r.sweeps.Lead)

	// The second lease is for a request that was sent at the end of the first.
	drain := func(ctx context.Context) error { return pause.For(ctx, 2*lease) }
	r.claims = owner.NewClaimRunner(r.owner, owner.Claimer{Controller: n.controller.Store, Catalog: inventory, Logs: r.logs, Drain: drain,
		Parallel: inParallel, Random: rand.Uint64}, r.backups.Exclusively)
}

func (n *Node) startSweeps() {
	if n.remote.objects != nil {
		n.run("sweeps", n.remote.sweeps.Run)
		n.run("claims", n.remote.claims.Run)
	}
}

// sweptCluster implements sweep.Cluster.
type sweptCluster struct {
	*controller.Store
	backups *backup.Director
	log     owner.Log
}

// Still confirms the leadership after it has the image. Otherwise that could be of a moment in a backup of another controller.
func (c sweptCluster) Still(ctx context.Context) (im *metadata.Image, err error) {
	err = c.backups.Exclusively(ctx, func() error {
		if err := c.log.Confirm(ctx); err != nil { // the commit of an abandoned backup may be on its way
			return err
		}
		im = c.Image()
		return c.log.Confirm(ctx)
	})
	return im, err
}

// inParallel calls do for 0 to n-1, and begins no call after an error.
func inParallel(n int, do func(int) error) error {
	g, failed := errgroup.WithContext(context.Background())
	g.SetLimit(storeWorkers)
	for i := 0; i < n && failed.Err() == nil; i++ {
		g.Go(func() error { return do(i) })
	}
	return g.Wait()
}
