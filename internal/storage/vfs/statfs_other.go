//go:build !(linux || darwin)

package vfs

import (
	"io/fs"
	"math"
	"os"
)

// Linked reports whether a file may have other names than the one that info describes. There is no portable way to tell.
func Linked(info fs.FileInfo) bool { return info.Sys() != nil }

// SameDisk reports whether two files are on the same file system. There is no portable way to tell, so it assumes that.
func SameDisk(_, _ fs.FileInfo) bool { return true }

// freeSpace returns an unlimited size, because there is no portable way to get it. A full disk then only shows as ENOSPC.
func freeSpace(path string) (free, total uint64, err error) {
	if _, err := os.Stat(path); err != nil {
		return 0, 0, err
	}
	return math.MaxInt64, math.MaxInt64, nil
}

func fileSystem(string) (string, error) { return "", nil }
