package node

import (
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/remote/tier/upload/runner"
)

// buildUploads creates what uploads the partitions that this node leads. It needs the heads and the owner.
func (n *Node) buildUploads() {
	if n.remote.objects == nil {
		return
	}
	replicas, speedup := &runner.Replicas{Set: n.replicas, Image: n.meta.Image}, time.Duration(n.remote.speedup)
	chunkBytes := n.memory.Scale(object.ChunkBytes)
	uploads := runner.New(runner.Options{MemoryBytes: 2 * chunkBytes,
		Upload: upload.Options{Store: n.remote.objects, Owner: n.remote.owner, Scheduled: n.c.Store.BackupInterval > 0,
			ChunkBytes: int(chunkBytes), ProgressMs: (upload.Progress / speedup).Milliseconds()},
		ClusterID: n.id.ClusterID, Node: replicas, Commit: n.remote.heads.Commit, CheckEvery: n.duration(config.RetentionCheckMs),
		Tick: max(time.Second/speedup, 20*time.Millisecond), Linger: max(runner.Linger/speedup, 200*time.Millisecond), Clock: n.clock, Logger: n.logger})
	n.remote.uploads = uploads
	n.replicas.OnSpanning(runner.Spanning(n.remote.objects, n.id.ClusterID))
	n.meta.Subscribe(func(_, cur *metadata.Image, _ *metadata.Delta) { // after the replicas
		replicas.Applied(cur)
		uploads.Changed()
	})
}

func (n *Node) startUploads() {
	if n.remote.uploads != nil {
		n.run("uploads", n.remote.uploads.Run)
	}
}
