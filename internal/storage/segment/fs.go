package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// ErrNoMemory is returned when the kernel lacks the memory to open or read a file. The call may be repeated.
var ErrNoMemory = errors.New("out of memory")

// unreadable classifies the error of a call that changes nothing: it is ErrCorrupt unless the machine lacks a resource.
func unreadable(err error) error {
	switch {
	case err == nil, vfs.OutOfDescriptors(err), vfs.OutOfSpace(err), errors.Is(err, syscall.EROFS):
		return err
	case errors.Is(err, syscall.ENOMEM):
		return fmt.Errorf("%w: %w", ErrNoMemory, err)
	}
	return fmt.Errorf("%w: %w", ErrCorrupt, err)
}

// badPath reports whether a call was refused because of its path, so that it has changed nothing.
func badPath(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.EISDIR)
}

// FS is a file system on which a missing, forbidden or unreadable path that begins with Prefix is ErrCorrupt (F6). Errors
// after which the state of the disk is unknown stay as they are.
type FS struct {
	vfs.FS
	Prefix string
}

// classify returns the error for a call that is known to have changed nothing, or that may have.
func (f FS) classify(path string, err error, unchanged bool) error {
	if err != nil && strings.HasPrefix(path, f.Prefix) && (unchanged || badPath(err)) {
		return unreadable(err)
	}
	return err
}

// OpenFile implements vfs.FS.
func (f FS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	file, err := f.FS.OpenFile(name, flag, perm)
	return file, f.classify(name, err, flag&os.O_TRUNC == 0 || errors.Is(err, syscall.ENOMEM))
}

// ReadDir implements vfs.FS.
func (f FS) ReadDir(dir string) ([]fs.DirEntry, error) {
	entries, err := f.FS.ReadDir(dir)
	return entries, f.classify(dir, err, true)
}

// Stat implements vfs.FS.
func (f FS) Stat(name string) (fs.FileInfo, error) {
	info, err := f.FS.Stat(name)
	return info, f.classify(name, err, true)
}

// MkdirAll implements vfs.FS.
func (f FS) MkdirAll(dir string, perm fs.FileMode) error {
	return f.classify(dir, f.FS.MkdirAll(dir, perm), false)
}

// Remove implements vfs.FS.
func (f FS) Remove(name string) error { return f.classify(name, f.FS.Remove(name), false) }

// RemoveAll implements vfs.FS.
func (f FS) RemoveAll(name string) error { return f.classify(name, f.FS.RemoveAll(name), false) }

// SyncDir implements vfs.FS.
func (f FS) SyncDir(dir string) error { return f.classify(dir, f.FS.SyncDir(dir), false) }
