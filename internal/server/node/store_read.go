package node

import (
	"context"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/remote/tier/read"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// buildReads creates the cache through which clients read tiered topics (S12).
func (n *Node) buildReads() {
	if n.remote.objects == nil {
		return
	}
	n.remote.reads = read.New(read.Options{Store: n.remote.objects, Cluster: n.id.ClusterID, Logger: n.logger,
		Bytes: int64(read.DefaultBytes * n.memory.Share)})
	n.onStop("reads from the store", func(context.Context) error {
		n.remote.reads.Close()
		return nil
	})
}

// storedForShares returns what share groups read the store with, or nil.
func (n *Node) storedForShares() share.Stored {
	if n.remote.reads == nil {
		return nil
	}
	return shareReads{n.remote.reads}
}

// shareReads implements share.Stored.
type shareReads struct{ cache *read.Cache }

func (s shareReads) Poll(group string, r *replica.Replica, offset int64, wake func()) (bool, error) {
	reader := s.cache.Reader(group)
	bytes, err := reader.Poll(r, offset, wake)
	reader.Start()
	return bytes > 0, err
}

func (s shareReads) Read(group string, r *replica.Replica, w share.Want, use func([]byte, []queue.Aborted)) {
	reader := s.cache.Reader(group)
	lease := reader.Take(r, read.Want(w))
	defer reader.Release(&lease, false) // the group may acquire only some of the records
	var aborted []queue.Aborted
	for _, t := range lease.Aborted {
		aborted = append(aborted, queue.Aborted{Producer: t.ProducerID, First: t.First})
	}
	use(lease.Batches, aborted)
}

func (s shareReads) Leave(group string, r *replica.Replica) { s.cache.Reader(group).Leave(r) }

func (s shareReads) OffsetForTime(ctx context.Context, r *replica.Replica, timestampMs int64) (partition.TimeOffset, error) {
	return s.cache.Search(ctx, r, r.Log(), timestampMs)
}
