package ctl

import (
	"slices"

	"github.com/chronik-io/chronik/internal/cli"
	"github.com/chronik-io/chronik/internal/health"
	"github.com/chronik-io/chronik/internal/placement"
)

// checkDiskLimit refuses moves that would fill a disk beyond the limit that plans have (G9). Sizes that are unknown do not count.
func checkDiskLimit(s *health.Status, rows []moveRow) error {
	arriving := map[int32]int64{}
	for _, r := range rows {
		added := slices.DeleteFunc(slices.Clone(r.To), func(id int32) bool { return slices.Contains(r.From, id) })
		for _, id := range added {
			arriving[id] += max(r.Bytes, 0) / int64(len(added))
		}
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if percent := percentWith(n, arriving[n.ID]); arriving[n.ID] > 0 && percent > placement.DiskLimitPercent {
			return cli.Failf("another %s would fill the disk of node %d to %.0f %% (limit %d %%)", cli.Bytes(arriving[n.ID]), n.ID, percent, placement.DiskLimitPercent).
				WithNext("free space on node %d, or choose another node   (nothing has changed)", n.ID)
		}
	}
	return nil
}

// percentWith returns how full a node's disk is with more bytes on it, 0 if that is unknown.
func percentWith(n *health.Node, bytes int64) float64 {
	if n.TotalBytes <= 0 || n.FreeBytes < 0 {
		return 0
	}
	return 100 * float64(n.TotalBytes-n.FreeBytes+bytes) / float64(n.TotalBytes)
}
