package founding

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/uuid"
)

// maxFile is the maximum size of genesis.json and founding.json in bytes.
const maxFile = 64 << 10

// draft is the founding state of a node that belongs to no cluster yet: its disk id, and the founder to which it has pledged that disk.
type draft struct {
	Version int            `json:"version"`
	NodeID  int32          `json:"node"`
	DiskID  uuid.UUID      `json:"disk"`
	Pledged metadata.Voter `json:"pledged"` // zero if not pledged
	List    string         `json:"list"`    // hash of the list of founders for which the pledge was made
	// Replaces is the disk id of this directory's former identity, which may no longer be used; see Leave. It is zero if there is none.
	Replaces uuid.UUID `json:"replaces,omitzero"`
}

// writeJSON atomically and durably replaces a small file.
func writeJSON(fsys vfs.FS, path string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("encode %s: %w", path, err)
	}
	if err := vfs.WriteFileAtomic(fsys, path, append(b, '\n'), 0o600); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// readJSON reads a small file. It rejects unknown keys, which belong to a later version.
func readJSON(fsys vfs.FS, path string, v any) error {
	b, err := vfs.ReadFile(fsys, path)
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	if len(b) > maxFile {
		return fmt.Errorf("read %s: %w: %d bytes", path, datadir.ErrIdentity, len(b))
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return fmt.Errorf("read %s: %w: %w", path, datadir.ErrIdentity, err)
	}
	return nil
}

// readGenesis returns the genesis of a directory, or nil if there is none.
func readGenesis(fsys vfs.FS, dir string) (*Genesis, error) {
	g := &Genesis{}
	err := readJSON(fsys, filepath.Join(dir, datadir.GenesisFile), g)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return g, g.check()
}

// readDraft returns the draft of a directory, or nil if there is none.
func readDraft(fsys vfs.FS, dir string) (*draft, error) {
	d := &draft{}
	err := readJSON(fsys, filepath.Join(dir, datadir.FoundingFile), d)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case d.Version != genesisVersion || d.DiskID.IsZero():
		return nil, fmt.Errorf("read %s: %w: version %d", filepath.Join(dir, datadir.FoundingFile), datadir.ErrFormatVersion, d.Version)
	}
	return d, nil
}

// dropDraft removes the draft of a directory that already has an identity.
func dropDraft(fsys vfs.FS, dir string) error {
	err := fsys.Remove(filepath.Join(dir, datadir.FoundingFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", datadir.FoundingFile, err)
	}
	return fsys.SyncDir(dir)
}
