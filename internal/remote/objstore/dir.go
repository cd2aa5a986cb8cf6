package objstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

const (
	maxDirCalls = 64        // running at once, including those that hang
	pieceBytes  = 256 << 10 // moved by one system call
)

var (
	errDirHangs = fmt.Errorf("%w: the file system does not respond; check its mount", context.DeadlineExceeded)

	pieces = sync.Pool{New: func() any { return new([pieceBytes]byte) }}
)

// Slots limits the calls that run in a file system. Each call that hangs keeps a slot and a thread.
type Slots chan struct{}

// NewSlots returns the slots for one or more directories.
func NewSlots() Slots { return make(Slots, maxDirCalls) }

// DirOptions configures NewDir. The zero value is valid.
type DirOptions struct {
	FS    vfs.FS // nil for the host's
	Slots Slots  // nil for slots of its own
	// Create reports whether a missing directory may be created now; nil for never. Even then it is only created in a parent that exists and
	// is not empty, because a mount point without its file system is empty.
	Create func() bool
	// Witness returns an object that the directory must have, or "". Put and Copy fail without it, because they would write to the disk
	// below an empty mount point. It may be nil.
	Witness func() string
}

// Dir is a Store in a directory, which several machines may share. An object is a file that only its owner can read.
type Dir struct {
	root    string
	o       DirOptions
	relay   Relay
	cleaned atomic.Int64 // when old temporary files were last removed, in Unix seconds
}

// NewDir returns the store at an absolute path. It does not touch the file system.
func NewDir(root string, o DirOptions) *Dir {
	o.FS = cmp.Or(o.FS, vfs.OS)
	if o.Slots == nil {
		o.Slots = NewSlots()
	}
	return &Dir{root: filepath.Clean(root), o: o, relay: NewRelay()}
}

// String implements Store.
func (d *Dir) String() string { return d.root }

func (d *Dir) path(name string) string { return filepath.Join(d.root, filepath.FromSlash(name)) }

// call runs fn in a goroutine, and stops waiting when ctx or the time for size bytes ends. The caller may use the results of fn only
// if the error is nil.
func (d *Dir) call(ctx context.Context, op Op, name string, size int64, fn func(context.Context) error) error {
	if err := op.Check(name); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, TimeLimit(size), errDirHangs)
	defer cancel()
	err := d.await(ctx, fn)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		err = fmt.Errorf("%w: %w; user %d needs to own the directory, and under systemd it must be in ReadWritePaths", ErrDenied, err, os.Getuid())
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", op, d.path(name), err)
	}
	return nil
}

func (d *Dir) await(ctx context.Context, fn func(context.Context) error) error {
	select {
	case d.o.Slots <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	done := make(chan error, 1)
	go func() {
		defer func() { <-d.o.Slots }()
		err := context.Cause(ctx)
		if err == nil {
			err = d.checkRoot()
		}
		if err == nil {
			err = fn(ctx)
		}
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// checkRoot returns ErrNoBucket if the directory is missing and cannot be created.
func (d *Dir) checkRoot() error {
	info, err := d.o.FS.Stat(d.root)
	switch {
	case err == nil && !info.IsDir():
		return fmt.Errorf("%w: %s is a file", ErrNoBucket, d.root)
	case !missing(err):
		return err
	}
	if d.o.Create != nil && d.o.Create() {
		parent := filepath.Dir(d.root)
		if siblings, err := d.o.FS.ReadDir(parent); err == nil && len(siblings) > 0 {
			if err := d.o.FS.MkdirAll(d.root, dirMode); err != nil {
				return err
			}
			return d.o.FS.SyncDir(parent)
		}
	}
	return fmt.Errorf("%w: %s is missing on this node; mount or create it", ErrNoBucket, d.root)
}

func missing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// withFile calls use with an open object.
func (d *Dir) withFile(name string, use func(f vfs.File, size int64) error) error {
	if info, err := d.o.FS.Stat(d.path(name)); err == nil && !info.Mode().IsRegular() {
		return ErrNotFound
	}
	f, err := d.o.FS.OpenFile(d.path(name), os.O_RDONLY, 0)
	if missing(err) {
		return ErrNotFound
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // it was only read
	size, err := f.Size()
	if err != nil {
		return err
	}
	return use(f, size)
}

// transfer copies size bytes in pieces, so that no system call uses the caller's memory.
func transfer(ctx context.Context, to io.WriterAt, from io.ReaderAt, offset, size int64) error {
	buf := pieces.Get().(*[pieceBytes]byte)
	defer pieces.Put(buf)
	for done := int64(0); done < size; done += pieceBytes {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		piece := buf[:min(pieceBytes, size-done)]
		if n, err := from.ReadAt(piece, offset+done); n < len(piece) {
			return err
		}
		if _, err := to.WriteAt(piece, done); err != nil {
			return err
		}
	}
	return nil
}

// ReadAt implements Store.
func (d *Dir) ReadAt(ctx context.Context, name string, dst []byte, offset int64) error {
	loan, length := Lend(dst), len(dst)
	defer loan.End()
	return d.call(ctx, OpReadAt, name, int64(length), func(ctx context.Context) error {
		return d.withFile(name, func(f vfs.File, size int64) error {
			if err := CheckRange(offset, length, size); err != nil {
				return err
			}
			return transfer(ctx, loan, f, offset, int64(length))
		})
	})
}

// Read implements Store.
func (d *Dir) Read(ctx context.Context, name string, limit int64) ([]byte, Version, error) {
	var data []byte
	err := d.call(ctx, OpRead, name, limit, func(context.Context) (err error) {
		data, err = d.read(name, limit)
		return err
	})
	if err != nil {
		return nil, "", err
	}
	return data, VersionOf(data), nil
}

func (d *Dir) read(name string, limit int64) (data []byte, err error) {
	err = d.withFile(name, func(f vfs.File, size int64) error {
		if err := CheckLimit(size, limit); err != nil {
			return err
		}
		data = make([]byte, size)
		if n, err := f.ReadAt(data, 0); n < len(data) {
			return err
		}
		return nil
	})
	return data, err
}
