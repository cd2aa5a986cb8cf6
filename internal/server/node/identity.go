package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/admission"
	"github.com/chronik-io/chronik/internal/cluster/founding"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// identify reads or creates this node's identity. With [[peers]], a node without a cluster waits here until it belongs to
// one.
func (n *Node) identify(ctx context.Context) error {
	waits := n.c.Nodes() > 1 || n.c.Joins()
	if err := checkClusterID(n.disk, n.c, waits); err != nil {
		return err
	}
	outside, err := founding.Outside(n.disk, n.c.DataDir)
	if err != nil {
		return err
	}
	if outside && waits {
		if err := n.found(ctx); err != nil {
			return err
		}
	}
	if err := nameCluster(n.disk, n.c); err != nil {
		return err
	}
	if n.id, n.genesis, err = founding.OpenIdentity(n.disk, n.c.DataDir, n.c.NodeID); err != nil {
		return err
	}
	if n.runs, err = admission.OpenRuns(n.disk, n.c.DataDir, n.id.DiskID, n.logger); err != nil {
		return err
	}
	n.onStop("mark of the stop", n.markStopped)
	return nil
}

// checkClusterID refuses a directory of another cluster than cluster_id, and an empty one unless the node can wait for its cluster (H3).
func checkClusterID(fsys vfs.FS, c *config.Config, waits bool) error {
	if c.ClusterID == "" {
		return nil
	}
	id, err := datadir.ReadIdentity(fsys, c.DataDir)
	switch {
	case errors.Is(err, fs.ErrNotExist) && waits:
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: cluster_id is %q, but %s belongs to no cluster: is the disk mounted? To found a new cluster, remove cluster_id (%s)",
			datadir.ErrIdentity, c.ClusterID, c.DataDir, c.Source("cluster_id"))
	case err == nil && id.ClusterID != c.ClusterID:
		return fmt.Errorf("%w: cluster_id is %q, but %s belongs to cluster %q: use another data directory, or correct cluster_id (%s)",
			datadir.ErrIdentity, c.ClusterID, c.DataDir, id.ClusterID, c.Source("cluster_id"))
	}
	return err
}

// checkFormat refuses to format an empty directory for a node with peers, which would then serve as a cluster of its own.
func checkFormat(fsys vfs.FS, c *config.Config) error {
	if err := checkClusterID(fsys, c, false); err != nil {
		return err
	}
	if _, err := datadir.ReadIdentity(fsys, c.DataDir); errors.Is(err, fs.ErrNotExist) && (c.Nodes() > 1 || c.Joins()) {
		return fmt.Errorf("%w: format makes a cluster of one node, but this node has peers: start it on the empty directory instead", datadir.ErrIdentity)
	}
	return nil
}

// nameCluster gives an empty directory the cluster id Config.FoundAs, and refuses a directory with another one.
func nameCluster(fsys vfs.FS, c *config.Config) error {
	if c.FoundAs == "" {
		return nil
	}
	id, err := datadir.ReadIdentity(fsys, c.DataDir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		_, err = datadir.Open(fsys, c.DataDir, c.NodeID, c.FoundAs)
	case err == nil && id.ClusterID != c.FoundAs:
		return fmt.Errorf("%w: %s is %q, but %s belongs to cluster %q: give all nodes that id, or use another data directory",
			datadir.ErrIdentity, c.FoundAsSource(), c.FoundAs, c.DataDir, id.ClusterID)
	}
	return err
}

// markStopped records that this process has stopped cleanly (H2). It runs when the logs are closed. A slow or full disk does not fail the
// stop: without the mark the node has lost nothing, and only needs --moved-from if it moves.
func (n *Node) markStopped(ctx context.Context) error {
	if h := n.hello.Load(); h == nil || h.Founding || n.healthy() != nil {
		return nil
	}
	done := make(chan error, 1)
	go func() { done <- n.runs.MarkStopped(n.nonce, n.nodes.Registration(n.self()).Nonce) }()
	var late <-chan time.Time
	if end, ok := ctx.Deadline(); ok { // which is closeWithin before that of the stop
		late = time.After(time.Until(end) + closeWithin*9/10)
	}
	var err error
	select {
	case err = <-done:
	case <-late:
		err = ErrStopTimeout
	}
	if err != nil {
		n.logger.Warn("clean stop not recorded; at another address this node needs --moved-from", "error", err)
	}
	return nil
}
