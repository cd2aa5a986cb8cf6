package founding

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Leave records that the cluster refuses the disk of this directory permanently. From the next start on, the node waits to be admitted with a
// new disk id. Its data stays where it is until then.
func Leave(fsys vfs.FS, dir string, id datadir.Identity) error {
	d, err := readDraft(fsys, dir)
	if err != nil || d != nil && d.Replaces == id.DiskID {
		return err
	}
	return writeJSON(fsys, filepath.Join(dir, datadir.FoundingFile),
		&draft{Version: genesisVersion, NodeID: id.NodeID, DiskID: uuid.New(), Replaces: id.DiskID})
}

// Outside reports whether the node of a directory does not belong to a cluster: the directory has no identity, or one
// that the cluster refuses.
func Outside(fsys vfs.FS, dir string) (bool, error) {
	_, err := datadir.ReadIdentity(fsys, dir)
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	d, err := readDraft(fsys, dir)
	if err != nil {
		return false, err
	}
	return d.left(fsys, dir)
}

// left reports whether the directory still has the identity that the draft replaces. d may be nil.
func (d *draft) left(fsys vfs.FS, dir string) (bool, error) {
	if d == nil || d.Replaces.IsZero() {
		return false, nil
	}
	id, err := datadir.ReadIdentity(fsys, dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return id.DiskID == d.Replaces, err
}

// setAside moves aside the data of this node's former disk. After a crash it resumes where it was interrupted.
func (n *Node) setAside() error {
	left, err := n.draft.left(n.o.FS, n.o.Dir)
	if err != nil || !left {
		return err
	}
	to := "removed-" + n.draft.Replaces.String()
	if err := datadir.SetAside(n.o.FS, n.o.Dir, to); err != nil {
		return fmt.Errorf("set the data of the previous disk aside: %w", err)
	}
	n.o.Logger.Warn("data of the previous disk set aside; delete it when it is no longer needed", "directory", filepath.Join(n.o.Dir, to))
	return nil
}
