//go:build linux || darwin

package vfs

import (
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Linked reports whether a file may have other names than the one that info describes.
func Linked(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && st.Nlink > 1
}

// SameDisk reports whether two files are on the same file system.
func SameDisk(a, b fs.FileInfo) bool {
	x, xKnown := a.Sys().(*syscall.Stat_t)
	y, yKnown := b.Sys().(*syscall.Stat_t)
	return !xKnown || !yKnown || x.Dev == y.Dev
}

func statfs(path string) (*unix.Statfs_t, error) {
	var st unix.Statfs_t
	err := unix.Statfs(path, &st)
	for err == unix.EINTR { // on FUSE and network file systems
		err = unix.Statfs(path, &st)
	}
	if err != nil {
		return nil, &os.PathError{Op: "statfs", Path: path, Err: err}
	}
	return &st, nil
}

func freeSpace(path string) (free, total uint64, err error) {
	st, err := statfs(path)
	if err != nil {
		return 0, 0, err
	}
	free, total = space(st)
	return free, total, nil
}

// space returns the bytes that a user without privileges can still write, and those together with the used ones.
func space(st *unix.Statfs_t) (free, total uint64) {
	return st.Bavail * blockSize(st), (st.Blocks - st.Bfree + st.Bavail) * blockSize(st)
}

func fileSystem(path string) (string, error) {
	st, err := statfs(path)
	if err != nil {
		return "", err
	}
	return kindOf(st), nil
}
