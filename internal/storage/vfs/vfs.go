// Package vfs is the interface between the storage engine and the disk.
//
// The engine's durability guarantees must hold if the power fails between any two system calls, and if any of them fails. To
// test this, the disk must be replaceable: by memory that loses what was not synced (Mem), and by a wrapper that fails or
// delays selected calls (Faulty).
//
// Invariants:
//  1. File.Sync makes the bytes and the size of that file durable, but not its directory entry.
//  2. Only FS.SyncDir makes creations, removals and renames in a directory durable.
//  3. Errors keep their cause: errors.Is works with fs.ErrNotExist, syscall.ENOSPC and others through every layer.
//
// Concurrency: every FS and File is safe for concurrent use.
//
// Files: vfs.go (the interfaces and WriteFileAtomic), os*.go (the real disk), readonly.go (a read-only view), mem.go and
// mem_crash.go (memory with crash semantics), faulty.go (injected faults), lock*.go (the directory lock), descriptors.go (errors
// of a process with too many open files), statfs*.go (free space), filesystem.go (unfit file systems).
package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// FS is a file system. Paths are those of the host; flags are those of package os.
type FS interface {
	// OpenFile opens or creates a file. Creation is durable only after SyncDir of the directory.
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	// MkdirAll creates a directory and its parents. Each is durable only after SyncDir of its parent.
	MkdirAll(dir string, perm fs.FileMode) error
	// Remove removes a file or an empty directory.
	Remove(name string) error
	// RemoveAll removes a tree. It succeeds if there is none.
	RemoveAll(name string) error
	// Rename moves a file or directory. It atomically replaces an existing file with the new name.
	Rename(from, to string) error
	// SyncDir makes the entries of dir durable.
	SyncDir(dir string) error
	// ReadDir returns the entries of dir, sorted by name.
	ReadDir(dir string) ([]fs.DirEntry, error)
	// Stat returns information about a file or directory.
	Stat(name string) (fs.FileInfo, error)
	// FreeSpace returns the bytes that this process can still write to the disk that contains path, and the size of that disk. As in the
	// percentage that df prints, the size excludes free space that is reserved for others.
	FreeSpace(path string) (free, total uint64, err error)
}

// File is an open file without a current position: every read and write takes an offset.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Name returns the path that the file was opened with.
	Name() string
	// Size returns the size in bytes.
	Size() (int64, error)
	// Truncate sets the size. Added bytes read as zeros.
	Truncate(size int64) error
	// Sync makes data and size durable (fdatasync). Callers must not retry after an error: the state of the unsynced bytes
	// is then unknown, and a second Sync that succeeds proves nothing.
	Sync() error
	// SyncRange starts writing n bytes at off to the disk without waiting. It guarantees nothing.
	SyncRange(off, n int64) error
	// Evict advises the system to remove n synced bytes at off from the page cache; n must be positive.
	Evict(off, n int64)
}

// ReadFile returns the content of a file.
func ReadFile(fsys FS, name string) ([]byte, error) {
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	buf := make([]byte, size)
	n, err := f.ReadAt(buf, 0)
	if n == len(buf) || errors.Is(err, io.EOF) {
		return buf[:n], nil
	}
	return nil, err
}

// WriteFileAtomic replaces a file durably. After a crash it has either the old or the new content. It writes and syncs a
// temporary file, renames it and syncs the directory.
func WriteFileAtomic(fsys FS, name string, data []byte, perm fs.FileMode) error {
	tmp := name + ".tmp"
	if err := writeAndSync(fsys, tmp, data, perm); err != nil {
		_ = fsys.Remove(tmp) // on a full disk it would occupy scarce space; if this fails, the next attempt replaces it
		return fmt.Errorf("write %s: %w", tmp, err)
	}
	if err := fsys.Rename(tmp, name); err != nil {
		return fmt.Errorf("rename %s: %w", tmp, err)
	}
	if err := fsys.SyncDir(filepath.Dir(name)); err != nil {
		return fmt.Errorf("sync directory of %s: %w", name, err)
	}
	return nil
}

func writeAndSync(fsys FS, name string, data []byte, perm fs.FileMode) error {
	f, err := fsys.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, perm)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(data, 0); err == nil {
		err = f.Sync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return err
}
