package datadir

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// BallastFile holds space for starting and for deleting on a disk that another program has filled.
const BallastFile = "ballast"

const (
	ballastBytes = 16 << 20
	// ballastStep is written and released at a time. Each step is synced: copy-on-write file systems free only whole extents.
	ballastStep   = 2 << 20
	ballastPeriod = 2 * time.Second
	// With ampleBytes free above the minimum, the ballast is not written during the first ballastDelay. Short-lived nodes need none.
	ampleBytes   = 4 << 30
	ballastDelay = time.Minute
)

// Ballast is the file system of a data directory with a ballast file (F3). Half of that is released when less than so much is free. The
// rest is released in steps, each for a write that has found no space and is then repeated, so that a program that keeps filling the disk
// does not get all of it. Segments get none.
type Ballast struct {
	vfs.FS
	dir    string
	logger *slog.Logger
	mu     sync.Mutex // held while the file changes
}

// NewBallast returns the ballast of dir. It does not access the disk.
func NewBallast(fsys vfs.FS, dir string, logger *slog.Logger) *Ballast {
	return &Ballast{FS: fsys, dir: filepath.Clean(dir), logger: logger}
}

// Run releases the first half when it is due, and writes the ballast while more than minFree bytes stay free, until ctx is done.
func (b *Ballast) Run(ctx context.Context, minFree uint64) error {
	failed := false
	for began := time.Now(); ctx.Err() == nil; {
		b.releaseIfLow()
		free, _, err := b.FreeSpace(b.dir)
		if err == nil && free >= minFree+ballastBytes && (free < minFree+ampleBytes || time.Since(began) >= ballastDelay) {
			for more := true; more && ctx.Err() == nil; {
				more, err = b.grow()
			}
		}
		if err != nil && !failed {
			b.logger.Warn("cannot write the ballast file", "dir", b.dir, "error", err)
		}
		failed = err != nil
		select {
		case <-ctx.Done():
		case <-time.After(pause.UntilTick(ballastPeriod)):
		}
	}
	return nil
}

// change calls fn with the open file and its size.
func (b *Ballast) change(flag int, fn func(f vfs.File, size int64) error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	f, err := b.FS.OpenFile(filepath.Join(b.dir, BallastFile), os.O_RDWR|flag, 0o600)
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err == nil {
		err = fn(f, size)
	}
	return errors.Join(err, f.Close())
}

// grow appends one step, unless the file is complete. The bytes are random, because file systems may compress.
func (b *Ballast) grow() (grown bool, err error) {
	err = b.change(os.O_CREATE, func(f vfs.File, size int64) error {
		if grown = size < ballastBytes; !grown {
			return nil
		}
		step, at := make([]byte, ballastStep), size-size%ballastStep
		_, _ = rand.Read(step) // never fails
		if _, err := f.WriteAt(step, at); err != nil {
			return errors.Join(err, f.Truncate(size))
		}
		defer f.Evict(at, ballastStep)
		return f.Sync()
	})
	return grown && err == nil, err
}

// release cuts the file to the size that keep returns for the present one, and reports whether that has freed anything.
func (b *Ballast) release(keep func(size int64) int64) (freed bool) {
	err := b.change(0, func(f vfs.File, size int64) error {
		left := max(keep(size), 0)
		if freed = left < size; !freed {
			return nil
		}
		b.logger.Warn("disk has no space left: releasing ballast", "dir", b.dir, "bytes", size-left, "left_bytes", left)
		return errors.Join(f.Truncate(left), f.Sync())
	})
	if vfs.OutOfSpace(err) { // some file systems need space to truncate a file
		err = b.Remove(filepath.Join(b.dir, BallastFile))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		b.logger.Warn("cannot release ballast", "dir", b.dir, "error", err)
	}
	return freed && err == nil
}

// releaseIfLow makes room for the writes that cannot be repeated: syncs, and those of the election.
func (b *Ballast) releaseIfLow() {
	if free, _, err := b.FreeSpace(b.dir); err == nil && free < ballastBytes/2 {
		b.release(func(int64) int64 { return ballastBytes / 2 })
	}
}

// retry repeats write while it finds no space and there is ballast to release.
func (b *Ballast) retry(write func() error) error {
	err := write()
	for more := true; more && err != nil && vfs.OutOfSpace(err); err = write() { // another writer may have released the last step
		more = b.release(func(size int64) int64 { return size - ballastStep })
	}
	return err
}

// OpenFile opens a file whose creation and writes may use the ballast, unless it is a segment.
func (b *Ballast) OpenFile(name string, flag int, perm fs.FileMode) (f vfs.File, err error) {
	if strings.HasPrefix(name, filepath.Join(b.dir, Topics)+string(filepath.Separator)) {
		return b.FS.OpenFile(name, flag, perm)
	}
	err = b.retry(func() error {
		f, err = b.FS.OpenFile(name, flag, perm)
		return err
	})
	if err != nil {
		return nil, err
	}
	return ballastUser{f, b}, nil
}

type ballastUser struct {
	vfs.File
	ballast *Ballast
}

// WriteAt implements vfs.File.
func (f ballastUser) WriteAt(p []byte, position int64) (n int, err error) {
	err = f.ballast.retry(func() error {
		n, err = f.File.WriteAt(p, position)
		return err
	})
	return n, err
}
