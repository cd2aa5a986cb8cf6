package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// Lock durably creates a data directory of the host, unless it exists, and locks it. It returns a *vfs.LockedError if another process uses
// the directory.
func Lock(dir string) (*vfs.Lock, error) {
	if err := makeDirectory(vfs.OS, dir); err != nil {
		return nil, withOwnerAdvice(dir, err)
	}
	ballast := NewBallast(vfs.OS, dir, slog.New(slog.DiscardHandler))
	ballast.releaseIfLow()
	var lock *vfs.Lock
	err := ballast.retry(func() (err error) {
		lock, err = vfs.LockDir(dir)
		return err
	})
	var held *vfs.LockedError
	if errors.As(err, &held) {
		return nil, fmt.Errorf("data directory %s is in use by the process with pid %d: stop it, or choose another with --data-dir: %w", dir, held.PID, err)
	}
	if err != nil {
		return nil, withOwnerAdvice(dir, fmt.Errorf("lock data directory: %w", err))
	}
	return lock, nil
}

// withOwnerAdvice says what to do about a missing permission, which is common with the volumes of containers.
func withOwnerAdvice(dir string, err error) error {
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return fmt.Errorf("%w; the node runs as user %d: run it as the owner of %q, or give it that directory or its volume with chown -R %[2]d:%[4]d", err, os.Getuid(), dir, os.Getgid())
}

// makeDirectory creates a directory and its missing parents, each of them durably. Without a sync of the parent, a power failure could
// remove the directory and everything in it.
func makeDirectory(fsys vfs.FS, dir string) error {
	dir = filepath.Clean(dir)
	_, err := fsys.Stat(dir)
	if err == nil {
		return nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("create directory: %w", err)
	}
	parent := filepath.Dir(dir)
	if parent != dir {
		if err := makeDirectory(fsys, parent); err != nil {
			return err
		}
	}
	if err := fsys.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create directory: %w", err)
	}
	if err := fsys.SyncDir(parent); err != nil {
		return fmt.Errorf("create directory: %w", err)
	}
	return nil
}
