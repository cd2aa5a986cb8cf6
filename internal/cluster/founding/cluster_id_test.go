package founding

import (
	"errors"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/datadir"
)

// One founder with cluster_id is enough to keep wiped founders from founding a second cluster (H3).
func TestAFounderWithClusterIDFoundsNothing(t *testing.T) {
	for pinned := int32(1); pinned <= 3; pinned++ {
		c := newFounders(t)
		c.clusterIDs = map[int32]string{pinned: "first"}
		for id := int32(1); id <= 3; id++ {
			c.start(id)
		}
		why := c.step(5)
		for id, f := range c.up {
			if f.genesis != nil {
				t.Fatalf("cluster_id on node %d: node %d has founded a cluster", pinned, id)
			}
		}
		if !c.up[pinned].draft.Pledged.DiskID.IsZero() || !strings.Contains(why[pinned-1], "cluster first, which cluster_id names") {
			t.Errorf("node %d has pledged %v, and waits for %s", pinned, c.up[pinned].draft.Pledged, why[pinned-1])
		}
	}
}

func TestClusterIDAcceptsOnlyItsCluster(t *testing.T) {
	c, g := newFounded(t)
	c.wipe(3)
	c.clusterIDs = map[int32]string{3: "other"}
	c.start(3)
	c.added[3] = c.up[3].disk
	if why := c.step(3); c.up[3].genesis != nil || !strings.Contains(why[0], "node 1 belongs to cluster "+g.ClusterID) || !strings.Contains(why[0], "correct cluster_id") {
		t.Fatalf("it has adopted %v, and waits for %q", c.up[3].genesis, why)
	}
	c.clusterIDs[3] = g.ClusterID
	c.start(3)
	if c.step(3); c.up[3].genesis == nil {
		t.Fatal("it does not join its own cluster")
	}
	// It has no identity yet.
	if _, err := Open(Options{FS: c.disks[3], Dir: "/data", NodeID: 3, Peers: c.lists[3], ClusterID: "other"}); !errors.Is(err, datadir.ErrIdentity) {
		t.Errorf("the genesis of another cluster: %v", err)
	}
}
