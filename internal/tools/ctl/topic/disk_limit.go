package topic

import (
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// statusAfterMoves returns the status of the cluster with the free space that the moves in progress will leave.
func statusAfterMoves(ctx context.Context, c *metaclient.Client) (*health.Status, error) {
	s, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	moving := kadm.TopicsSet{}
	for i := range s.Partitions {
		if p := &s.Partitions[i]; len(p.Adding) > 0 {
			moving.Add(p.Topic, p.Partition)
		}
	}
	if len(moving) > 0 {
		reserve(s, stillToCopy(s, replicaSizes(ctx, c, moving)))
	}
	return s, nil
}

// stillToCopy returns the bytes that moves in progress have yet to copy, by node.
func stillToCopy(s *health.Status, sizes map[command.PartitionID]map[int32]int64) map[int32]int64 {
	left := map[int32]int64{}
	for i := range s.Partitions {
		p := &s.Partitions[i]
		byNode := sizes[command.PartitionID{Topic: p.Topic, Partition: p.Partition}]
		for _, id := range p.Adding {
			left[id] += largest(byNode) - byNode[id]
		}
	}
	return left
}

// arriving returns the bytes that moves will copy, by node. Sizes that are unknown do not count.
func arriving(rows []moveRow) map[int32]int64 {
	bytes := map[int32]int64{}
	for _, r := range rows {
		added := r.added()
		for _, id := range added {
			bytes[id] += max(r.Bytes, 0) / int64(len(added))
		}
	}
	return bytes
}

// reserve subtracts bytes from the free space of nodes.
func reserve(s *health.Status, bytes map[int32]int64) {
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.FreeBytes > 0 {
			n.FreeBytes = max(0, n.FreeBytes-bytes[n.ID])
		}
	}
}

// checkDiskLimit refuses moves that would fill a disk beyond the limit that plans have (G9). A node that is down reports neither its disk
// nor the sizes of its replicas, so nothing is copied to or from it.
func checkDiskLimit(s *health.Status, rows []moveRow) error {
	offline := map[command.PartitionID]bool{}
	for i := range s.Partitions {
		offline[command.PartitionID{Topic: s.Partitions[i].Topic, Partition: s.Partitions[i].Partition}] = s.Partitions[i].Offline
	}
	for _, r := range rows {
		if id := (command.PartitionID{Topic: r.Topic, Partition: r.Partition}); r.Bytes < 0 && offline[id] && len(r.added()) > 0 {
			return cli.Failf("%s has no leader to copy from, and its size is unknown", id.Name()).WithNext("chronikctl status   (nothing has changed)")
		}
	}
	bytes := arriving(rows)
	for i := range s.Nodes {
		n := &s.Nodes[i]
		switch percent := PercentWith(n, bytes[n.ID]); {
		case !addsTo(rows, n.ID):
		case n.State == health.Fenced, n.State == health.Missing:
			return cli.Failf("node %d is down, so nothing can be copied to it", n.ID).
				WithNext("start node %d, or choose another node   (nothing has changed)", n.ID)
		case bytes[n.ID] > 0 && percent > placement.DiskLimitPercent:
			return cli.Failf("another %s would fill the disk of node %d to %.0f %% (limit %d %%)", cli.Bytes(bytes[n.ID]), n.ID, math.Ceil(percent), placement.DiskLimitPercent).
				WithNext("free space on node %d, or add a node   (nothing has changed)", n.ID)
		}
	}
	return nil
}

// PercentWith returns how full a node's disk is with more bytes on it, 0 if that is unknown.
func PercentWith(n *health.Node, bytes int64) float64 {
	if n.TotalBytes <= 0 || n.FreeBytes < 0 {
		return 0
	}
	return 100 * float64(n.TotalBytes-n.FreeBytes+bytes) / float64(n.TotalBytes)
}
