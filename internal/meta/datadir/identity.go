package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Errors returned by this package.
var (
	// ErrIdentity is returned when a directory belongs to another node, cluster or disk, or when its identity is missing or corrupt.
	ErrIdentity = errors.New("identity mismatch")
	// ErrFormatVersion is returned when a directory was written in a format that this version does not support.
	ErrFormatVersion = errors.New("unknown format version")
)

// Identity identifies the owner of a data directory.
type Identity struct {
	ClusterID string
	NodeID    int32
	DiskID    uuid.UUID // created when the directory is first used; a wiped disk is a different member
	Boot      uint64    // number of starts on this disk, incremented before any other work
	// Genesis is the hash of the cluster's genesis, or zero if this node has founded the cluster alone.
	Genesis [32]byte
}

// Member returns the node as a member of its cluster: a disk of a node.
func (id Identity) Member() metadata.Voter {
	return metadata.Voter{NodeID: id.NodeID, DiskID: id.DiskID}
}

// Open reads the identity of a directory, or creates one on first use. It increments the boot counter and makes both durable. It fails if
// the directory belongs to another node, or to a cluster other than a non-empty clusterID, or if any subdirectory holds a
// different identity.
func Open(fsys vfs.FS, dir string, nodeID int32, clusterID string) (Identity, error) {
	id, err := ReadIdentity(fsys, dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if id, err = create(fsys, dir, nodeID, clusterID); err != nil {
			return id, err
		}
	case err != nil:
		return id, err
	}
	if id.NodeID != nodeID {
		return id, fmt.Errorf("%w: %s belongs to node %d, this is node %d: set node_id, or use another data directory", ErrIdentity, dir, id.NodeID, nodeID)
	}
	if clusterID != "" && id.ClusterID != clusterID {
		return id, fmt.Errorf("%w: %s belongs to cluster %s, not to %s", ErrIdentity, dir, id.ClusterID, clusterID)
	}
	errs := make([]error, len(subdirectories))
	var wg sync.WaitGroup
	for i, sub := range subdirectories { // concurrent, because the first start waits for the disk
		wg.Go(func() { errs[i] = checkCopy(fsys, filepath.Join(dir, sub), id) })
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return id, err
	}
	id.Boot++
	return id, write(fsys, dir, id, true)
}

// create creates an identity for a directory that holds no node's data.
func create(fsys vfs.FS, dir string, nodeID int32, clusterID string) (Identity, error) {
	if err := RequireEmpty(fsys, dir); err != nil {
		return Identity{}, err
	}
	if clusterID == "" {
		clusterID = uuid.New().String()
	}
	id := Identity{ClusterID: clusterID, NodeID: nodeID, DiskID: uuid.New()}
	return id, Assign(fsys, dir, id)
}

// Assign durably writes the identity of a directory that was never opened.
func Assign(fsys vfs.FS, dir string, id Identity) error { return write(fsys, dir, id, true) }

// RequireEmpty returns ErrIdentity if a directory holds any node's data, or the files of founding.
func RequireEmpty(fsys vfs.FS, dir string) error {
	for _, sub := range subdirectories {
		entries, err := fsys.ReadDir(filepath.Join(dir, sub))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("read %s: %w", filepath.Join(dir, sub), err)
		}
		if slices.ContainsFunc(entries, fromNode) { // includes copies of the identity, which are written after it
			return fmt.Errorf("%w: %s holds data, but %s is missing: restore the file, or start on an empty directory",
				ErrIdentity, filepath.Join(dir, sub), filepath.Join(dir, IdentityFile))
		}
	}
	for _, name := range []string{FoundingFile, GenesisFile} {
		_, err := fsys.Stat(filepath.Join(dir, name))
		switch {
		case err == nil:
			return fmt.Errorf("%w: %s holds %s: it belongs, or was about to belong, to a cluster; start it with the [[peers]] that it had, or on an empty directory",
				ErrIdentity, dir, name)
		case !errors.Is(err, fs.ErrNotExist):
			return fmt.Errorf("look for %s: %w", name, err)
		}
	}
	return nil
}

// checkCopy compares a subdirectory's copy of the identity with id, or writes it at the first start. After that every subdirectory has a
// copy. One without it has lost its other contents too, and continuing would silently lose acknowledged data.
func checkCopy(fsys vfs.FS, dir string, id Identity) error {
	have, err := ReadIdentity(fsys, dir)
	if err == nil {
		have.Boot = id.Boot
		if have != id {
			return fmt.Errorf("%w: %s belongs to node %d, disk %s, cluster %s, and its parent to node %d, disk %s, cluster %s",
				ErrIdentity, dir, have.NodeID, have.DiskID, have.ClusterID, id.NodeID, id.DiskID, id.ClusterID)
		}
		return nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if id.Boot > 0 {
		return fmt.Errorf("%w: %s is missing, along with the directory's contents: if it is on a disk of its own, mount that disk; "+
			"otherwise restore it, or start on an empty data directory",
			ErrIdentity, filepath.Join(dir, IdentityFile))
	}
	entries, err := fsys.ReadDir(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err := fsys.MkdirAll(dir, 0o700); errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("%w: %s is a link to a missing directory: mount that disk", ErrIdentity, dir)
		} else if err != nil {
			return fmt.Errorf("create %s: %w", dir, err)
		}
		if err := fsys.SyncDir(filepath.Dir(dir)); err != nil {
			return fmt.Errorf("create %s: %w", dir, err)
		}
	case err != nil:
		return fmt.Errorf("read %s: %w", dir, err)
	case holdsData(entries):
		return fmt.Errorf("%w: %s holds data without %s", ErrIdentity, dir, IdentityFile)
	}
	return write(fsys, dir, id, false)
}

// holdsData reports whether a directory contains more than a complete or partly written identity.
func holdsData(entries []fs.DirEntry) bool {
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return fromNode(e) && !strings.HasPrefix(e.Name(), IdentityFile) })
}

// fromNode reports whether a node may have written an entry. A subdirectory that is the root of a new file system has lost+found.
func fromNode(e fs.DirEntry) bool { return e.Name() != "lost+found" }
