package resources

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

const (
	spacePeriod = 5 * time.Second
	// spaceWarning is the free space, as a multiple of min_free_bytes, below which a warning is logged.
	spaceWarning = 4
)

// DiskSpace follows the free space of the data directory, for metrics and warnings. The partition store enforces the limit on appends.
type DiskSpace struct {
	disk    vfs.FS
	dir     string
	minFree uint64
	logger  *slog.Logger
	free    atomic.Pointer[uint64] // nil while unknown
}

// NewDiskSpace returns the free space of dir, on which appends are refused below minFree bytes.
func NewDiskSpace(disk vfs.FS, dir string, minFree uint64, logger *slog.Logger) *DiskSpace {
	return &DiskSpace{disk: disk, dir: dir, minFree: minFree, logger: logger}
}

// Free returns the free bytes, and false while they are unknown.
func (d *DiskSpace) Free() (uint64, bool) {
	if free := d.free.Load(); free != nil {
		return *free, true
	}
	return 0, false
}

// checkFileSystem warns of a file system on which the node cannot keep its promises.
func (d *DiskSpace) checkFileSystem() {
	warned := map[string]bool{}
	for _, dir := range []string{datadir.Top, datadir.WAL, datadir.Topics, datadir.Metadata} { // each may be on a disk of its own
		dir = filepath.Join(d.dir, dir)
		if kind, risk, err := vfs.Unfit(dir); err == nil && risk != "" && !warned[kind] { // Run and the WAL report the same errors
			d.logger.Warn("the file system is unfit for production; use ext4 or XFS", "dir", dir, "file_system", kind, "risk", risk)
			warned[kind] = true
		}
	}
}

// measure returns the space of the data directory, or that of the segments if they are on a disk with less.
func (d *DiskSpace) measure() (dir string, free, total uint64, err error) {
	if free, total, err = d.disk.FreeSpace(d.dir); err != nil {
		return d.dir, 0, 0, err
	}
	for _, disk := range datadir.Disks(d.disk, d.dir) {
		ownDisk := slices.Contains(disk.Dirs, datadir.Topics) && !slices.Contains(disk.Dirs, datadir.Top)
		if ownDisk && disk.FreeBytes < free {
			return filepath.Join(d.dir, datadir.Topics), disk.FreeBytes, disk.TotalBytes, nil
		}
	}
	return d.dir, free, total, nil
}

// Run measures the free space until ctx is done. It logs once when space becomes scarce and once when it has recovered.
func (d *DiskSpace) Run(ctx context.Context) error {
	d.checkFileSystem()
	tick := time.NewTicker(spacePeriod)
	defer tick.Stop()
	scarce := false
	for {
		dir, free, total, err := d.measure()
		if err != nil {
			d.logger.Warn("free space unknown", "dir", d.dir, "error", err)
		} else {
			d.free.Store(&free)
			if low := free < spaceWarning*d.minFree; low != scarce {
				scarce = low
				if low {
					d.logger.Warn("disk space is low: appends are refused below min_free_bytes", "dir", dir, "free_bytes", free, "total_bytes", total, "min_free_bytes", d.minFree)
				} else {
					d.logger.Info("disk space recovered", "dir", d.dir, "free_bytes", free)
				}
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}
