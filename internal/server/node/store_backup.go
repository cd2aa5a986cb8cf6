package node

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup"
	"github.com/chronik-io/chronik/internal/remote/backup/steps"
	"github.com/chronik-io/chronik/internal/remote/tier/upload/runner"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// buildBackups creates this node's part in each backup, and what takes them while it is the controller (S16). It needs the owner and the
// uploads. A node without [store] still delays deletions and answers for its groups.
func (n *Node) buildBackups() {
	member := &backup.Member{Groups: n.groups, Led: n.ledPartitions, Losses: n.readersLosses,
		HoldDeletes: func(longest time.Duration) backup.Hold { return n.replicas.HoldDeletes(longest) }}
	nodes := &backup.Client{NodeID: n.id.NodeID, Member: member, Mesh: n.mesh}
	o := backup.Options{NodeID: n.id.NodeID, Controller: n.controller.Store, Nodes: nodes, Open: n.openObjectsAt, Interval: n.c.Store.BackupInterval,
		Retention: n.c.Store.BackupRetention, Speedup: n.remote.speedup, Clock: n.clock, Logger: n.logger,
		Retentions: func(ctx context.Context) (time.Duration, []int32) { return n.remote.status.Retentions(ctx) },
		Sweep:      func() { n.remote.sweeps.Soon() }, // both are built later
		Layers: func(im *metadata.Image, topic string) config.Layers {
			return controller.Layers(im, n.static, n.id.NodeID, topic)
		}}
	if keeper := n.remote.owner; keeper != nil {
		member.Uploads = backupUploads{n.remote.uploads, n.replicas}
		o.Store, o.Owner, o.SetupError = n.remote.objects, keeper, func() error { return keeper.Stats().Err }
	}
	nodes.Serve()
	n.remote.backups = backup.New(o)
	n.meta.Subscribe(n.remote.backups.Apply)
	n.meta.SubscribeRole(n.remote.backups.Lead)
}

// ledPartitions asks the replicas, because they take their roles only after the image is published.
func (n *Node) ledPartitions() (led []steps.Partition) {
	for _, r := range n.replicas.All() {
		if id, epoch := r.ID(), r.LeaderEpoch(); r.Leads() {
			led = append(led, steps.Partition{Topic: id.Topic, Index: id.Partition, Epoch: epoch})
		}
	}
	return led
}

// readersLosses returns an object of each partition for which a reader has raised an alarm (S13).
func (n *Node) readersLosses() map[partition.ID]string {
	losses := map[partition.ID]string{}
	for _, a := range n.remote.reads.Stats().Alarms {
		losses[a.ID] = a.Object
	}
	return losses
}

func (n *Node) startBackups() { n.run("backups", n.remote.backups.Run) }

// backupUploads implements backup.Uploads.
type backupUploads struct {
	*runner.Runner
	replicas *replica.Set
}

func (u backupUploads) Backup(attempt uint64, partitions []steps.Partition, done func(partition.ID, *metadata.Head)) {
	led := make([]runner.Led, len(partitions))
	for i, p := range partitions {
		led[i] = runner.Led{ID: partition.ID{Topic: p.Topic, Partition: p.Index}, Epoch: p.Epoch}
	}
	u.Runner.Backup(attempt, led, done)
}

func (u backupUploads) Again(id partition.ID, sequence, last int64) (onDisk int64, err error) {
	r := u.replicas.Get(id.Topic, id.Partition)
	if r == nil || !r.Leads() {
		return 0, replica.ErrNotLeader
	}
	if r.Start() <= max(last, r.LogStart()) {
		u.Runner.Again(id, sequence)
	}
	if start := r.Start(); start > r.LogStart() { // local retention may have moved it until Again
		return start, nil
	}
	return 0, nil
}
