package founding

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// OpenIdentity opens the identity of a data directory with datadir.Open, and returns it with the genesis of its cluster. A node that founds
// its cluster with others must have run Node.Run first; one without an identity founds a cluster of its own.
func OpenIdentity(fsys vfs.FS, dir string, nodeID int32) (datadir.Identity, *Genesis, error) {
	d, err := readDraft(fsys, dir)
	if err != nil {
		return datadir.Identity{}, nil, err
	}
	if left, err := d.left(fsys, dir); err != nil || left {
		return datadir.Identity{}, nil, errors.Join(err, fmt.Errorf("%w: the cluster of %s has removed this node: list nodes of the cluster in [[peers]] to have it admitted again, or start on an empty directory",
			datadir.ErrIdentity, dir))
	}
	id, err := datadir.Open(fsys, dir, nodeID, "")
	if err != nil {
		return id, nil, err
	}
	if err := dropDraft(fsys, dir); err != nil { // left by a crash right after the identity was written
		return id, nil, err
	}
	g, err := genesisOf(fsys, dir, id)
	return id, g, err
}

// ReadIdentity returns the identity of a directory and the genesis of its cluster, without changing anything. It refuses the directory of a node
// that its cluster has removed.
func ReadIdentity(fsys vfs.FS, dir string) (datadir.Identity, *Genesis, error) {
	d, err := readDraft(fsys, dir)
	if err != nil {
		return datadir.Identity{}, nil, err
	}
	id, err := datadir.ReadIdentity(fsys, dir)
	if err != nil {
		return id, nil, err
	}
	if left, err := d.left(fsys, dir); err != nil || left {
		return id, nil, errors.Join(err, fmt.Errorf("%w: the cluster of %s has removed this node", datadir.ErrIdentity, dir))
	}
	g, err := genesisOf(fsys, dir, id)
	return id, g, err
}

// identify writes the identity that follows from the genesis, and removes the draft.
func (n *Node) identify() error {
	g, m := n.state().Genesis, n.Member()
	id := datadir.Identity{ClusterID: g.ClusterID, NodeID: m.NodeID, DiskID: m.DiskID, Genesis: g.Hash()}
	if err := n.dropToolFiles(); err != nil {
		return err
	}
	if err := datadir.Assign(n.o.FS, n.o.Dir, id); err != nil {
		return err
	}
	return dropDraft(n.o.FS, n.o.Dir)
}

// genesisOf verifies that the identity of a directory matches its genesis, and returns the genesis.
func genesisOf(fsys vfs.FS, dir string, id datadir.Identity) (*Genesis, error) {
	g, err := readGenesis(fsys, dir)
	if err != nil {
		return nil, err
	}
	founded := id.Genesis != [32]byte{}
	switch {
	case g == nil && founded:
		return nil, fmt.Errorf("%w: %s is missing: restore the file, or start on an empty directory as a new member", datadir.ErrIdentity, filepath.Join(dir, datadir.GenesisFile))
	case g == nil:
		return genesisOfOne(id), nil
	case !founded || g.Hash() != id.Genesis || g.ClusterID != id.ClusterID:
		return nil, fmt.Errorf("%w: %s does not belong to cluster %s", datadir.ErrIdentity, filepath.Join(dir, datadir.GenesisFile), id.ClusterID)
	}
	return g, nil
}
