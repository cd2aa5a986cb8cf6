package datadir

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// Top stands for the data directory itself in Disk.Dirs.
const Top = "."

// Disk is a file system with parts of a data directory. Each subdirectory may be a mount point or a symbolic link.
type Disk struct {
	// Dirs are the subdirectories on the disk, after Top if the data directory is on it.
	Dirs                  []string
	FreeBytes, TotalBytes uint64
}

// Disks returns the disks of a data directory, without those that cannot be measured.
func Disks(fsys vfs.FS, dir string) []Disk {
	var disks []Disk
	var firsts []fs.FileInfo // a directory of each disk
	for _, name := range slices.Concat([]string{Top}, subdirectories) {
		path := filepath.Join(dir, name)
		info, err := fsys.Stat(path)
		if err != nil {
			continue
		}
		if i := slices.IndexFunc(firsts, func(first fs.FileInfo) bool { return vfs.SameDisk(first, info) }); i >= 0 {
			disks[i].Dirs = append(disks[i].Dirs, name)
		} else if free, total, err := fsys.FreeSpace(path); err == nil {
			disks = append(disks, Disk{Dirs: []string{name}, FreeBytes: free, TotalBytes: total})
			firsts = append(firsts, info)
		}
	}
	return disks
}

// SegmentSpace returns the free bytes and the size of the disk that has the segments. That is the disk by which
// replicas are placed and the trash is emptied.
func SegmentSpace(fsys vfs.FS, dir string) (free, total uint64, err error) {
	free, total, err = fsys.FreeSpace(filepath.Join(dir, Topics))
	if errors.Is(err, fs.ErrNotExist) { // the node has not joined a cluster yet
		return fsys.FreeSpace(dir)
	}
	return free, total, err
}
