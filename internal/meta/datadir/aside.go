package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// SetAside moves everything that belongs to the identity of a directory to a subdirectory with the given name, and the identity last: after
// a crash, call it again as long as ReadIdentity still returns the identity. Nothing is deleted.
func SetAside(fsys vfs.FS, dir, name string) error {
	to := filepath.Join(dir, name)
	if err := errors.Join(fsys.MkdirAll(to, 0o700), fsys.SyncDir(dir)); err != nil {
		return fmt.Errorf("create %s: %w", to, err)
	}
	move := func(names ...string) error {
		for _, name := range names {
			if err := fsys.Rename(filepath.Join(dir, name), filepath.Join(to, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("move %s to %s: %w", name, to, err)
			}
		}
		return errors.Join(fsys.SyncDir(to), fsys.SyncDir(dir))
	}
	if err := move(append([]string{GenesisFile}, subdirectories...)...); err != nil {
		return err
	}
	return move(IdentityFile)
}
