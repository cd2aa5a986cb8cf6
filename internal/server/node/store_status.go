package node

import (
	"cmp"
	"context"
	"math"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/remote/tier/status"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// buildStoreStatus creates what reports the state of the store. It needs all other parts. A node without [store] only answers.
func (n *Node) buildStoreStatus() {
	r := &n.remote
	o := status.Options{NodeID: n.id.NodeID, Mesh: n.mesh, Image: n.meta.Image, Size: n.replicaSize, Room: n.diskRoom, Speedup: r.speedup}
	if r.objects != nil {
		o.Section = &status.Section{URL: r.objects.String(), Check: r.owner.Prefix().Check, Owner: r.owner.Stats, Uploads: r.uploads.Stats,
			Reads: r.reads.Stats, Duties: n.storeDuties, Retention: n.c.Store.BackupRetention, Objects: r.objects,
			Suspect: r.backups.SuspectObject}
	}
	r.status = status.New(o)
	n.onStop("store status", func(context.Context) error {
		r.status.Close()
		return nil
	})
}

func (n *Node) startStoreStatus() {
	if n.remote.objects != nil {
		n.run("store samples", n.remote.status.Run)
	}
}

func (n *Node) replicaSize(id partition.ID, from int64) (int64, bool) {
	r := n.replicas.Get(id.Topic, id.Partition)
	if r == nil {
		return 0, false
	}
	log := r.Log()
	if log == nil {
		return 0, false
	}
	return log.SizeFrom(max(from, log.Start()), math.MaxInt64), true
}

func (n *Node) diskRoom() int64 {
	free, _, err := datadir.SegmentSpace(vfs.OS, n.c.DataDir)
	if err != nil {
		return chronikapi.None
	}
	return max(0, int64(free)-n.c.MinFreeBytes)
}

func (n *Node) storeDuties() status.Duties {
	backups, sweeps := n.remote.backups.Stats(), n.remote.sweeps.Stats()
	d := status.Duties{Controller: n.meta.Status().Role == metalog.RoleLeader, CompleteBackups: backups.Complete, IncompleteBackups: backups.Incomplete,
		FailedBackups: backups.Failed, FailedSweeps: sweeps.Failures, SweptBytes: sweeps.Bytes}
	b := &d.Backups
	b.IntervalMs = n.c.Store.BackupInterval.Milliseconds()
	if p := backups.Running; p != nil {
		b.Running, b.Step, b.Done, b.Total = p.Number, int32(p.Step), int32(p.Done), int32(p.Total)
	}
	if last := backups.Last; last != nil {
		b.Newest = last.ID.Number
		for _, g := range last.Gaps[:min(len(last.Gaps), chronikapi.MaxStoreProblems)] {
			b.Gaps = append(b.Gaps, chronikapi.StoreFailure{Topic: g.Topic, Partition: g.Partition, Error: g.Reason, ForMs: chronikapi.None})
		}
	}
	if err := cmp.Or(backups.Err, backups.PublishErr); err != nil {
		b.Error = err.Error()
	}
	b.Damaged, b.Damage, b.DamageNeedsReadAll = backups.Unrepaired.Backup, backups.Unrepaired.Text, backups.Unrepaired.ReadAll
	b.ExpiryPaused, d.Full = backups.ExpiryPaused, backups.Full()
	b.Unchecked = backups.Unchecked
	b.DamagedLastCopy = backups.DamagedLastCopy
	d.Sweep.Running = sweeps.Running
	if sweeps.Err != nil && sweeps.Ended.UnixMilli() > n.meta.Image().LastSweep().TimestampMs { // otherwise another controller has succeeded
		d.Sweep.Error = sweeps.Err.Error()
	}
	if len(sweeps.Last.Reasons) > 0 {
		d.Sweep.Reason = sweeps.Last.Reasons[0]
	}
	return d
}
