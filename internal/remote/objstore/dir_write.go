package objstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"syscall"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

const (
	dirMode  = 0o700
	fileMode = 0o600

	tempFolder = ".tmp"    // no object has such a name
	tempAge    = time.Hour // after which a temporary file counts as left behind
	moveTries  = 10
)

// Put implements Store.
func (d *Dir) Put(ctx context.Context, name string, data []byte) error {
	loan, size := Lend(data), int64(len(data))
	defer loan.End()
	return d.call(ctx, OpPut, name, size, func(ctx context.Context) error { return d.put(ctx, name, loan, size) })
}

// Copy implements Store.
func (d *Dir) Copy(ctx context.Context, name string, from Store, source string, size int64) error {
	other, ok := from.(*Dir)
	if !ok {
		return d.relay.Copy(ctx, d, name, from, source, size)
	}
	if err := CheckName(name); err != nil {
		return err
	}
	// It takes a slot of the source, so that a source that hangs does not block this store.
	return other.call(ctx, "copy", source, size, func(ctx context.Context) error {
		if err := d.checkRoot(); err != nil {
			return err
		}
		return other.withFile(source, func(f vfs.File, actual int64) error {
			if err := CheckSize(actual, size); err != nil {
				return err
			}
			return d.put(ctx, name, f, size)
		})
	})
}

func (d *Dir) put(ctx context.Context, name string, from io.ReaderAt, size int64) error {
	if err := d.checkWitness(); err != nil {
		return err
	}
	temp := d.newTemp()
	err := d.write(ctx, temp, from, size)
	if err == nil {
		err = d.move(ctx, temp, name)
	}
	if err != nil {
		_ = d.o.FS.Remove(temp) // or else newTemp removes it later
		return err
	}
	if err := d.syncFolders(name); err != nil {
		return err
	}
	return d.checkWitness()
}

// checkWitness returns ErrNoBucket if the directory lacks DirOptions.Witness.
func (d *Dir) checkWitness() error {
	if d.o.Witness == nil {
		return nil
	}
	name := d.o.Witness()
	if name == "" {
		return nil
	}
	_, err := d.o.FS.Stat(d.path(name))
	if missing(err) {
		return fmt.Errorf("%w: %s is missing on this node; is the directory mounted?", ErrNoBucket, d.path(name))
	}
	return err
}

// makeFolderOf creates the folders of a file. The root may have gone since the call began, and must not return empty.
func (d *Dir) makeFolderOf(file string) error {
	if err := d.checkRoot(); err != nil {
		return err
	}
	return d.o.FS.MkdirAll(filepath.Dir(file), dirMode)
}

// newTemp returns an unused path in the folder of temporary files. Now and then it removes what ended processes have left there. If a
// wrong clock makes it remove a file that is in use, only that call fails.
func (d *Dir) newTemp() string {
	folder, now := d.path(tempFolder), time.Now()
	if last := d.cleaned.Load(); now.Sub(time.Unix(last, 0)).Abs() >= tempAge && d.cleaned.CompareAndSwap(last, now.Unix()) {
		entries, _ := d.o.FS.ReadDir(folder) // it may be missing; the write reports other errors
		for _, e := range entries {
			if info, err := e.Info(); err == nil && now.Sub(info.ModTime()) >= tempAge {
				_ = d.o.FS.RemoveAll(filepath.Join(folder, e.Name())) // another node may be faster
			}
		}
	}
	return filepath.Join(folder, rand.Text())
}

// write creates a file and its folder, and syncs the file.
func (d *Dir) write(ctx context.Context, file string, from io.ReaderAt, size int64) error {
	if err := d.makeFolderOf(file); err != nil {
		return err
	}
	f, err := d.o.FS.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, fileMode)
	if err != nil {
		return err
	}
	if err = transfer(ctx, f, from, 0, size); err == nil {
		err = f.Sync()
	}
	if err == nil && size > pieceBytes {
		f.Evict(0, size) // the page cache is for the partitions
	}
	return cmp.Or(err, f.Close())
}

// move renames a path to name, and creates the folders of name. It retries because Delete removes empty folders.
func (d *Dir) move(ctx context.Context, from, name string) (err error) {
	for range moveTries {
		if err = context.Cause(ctx); err != nil {
			break
		}
		if err = d.makeFolderOf(d.path(name)); errors.Is(err, fs.ErrExist) {
			continue // it was created and removed again by others
		}
		if err == nil {
			err = d.o.FS.Rename(from, d.path(name))
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return err
}

// syncFolders syncs every folder from that of name up to the root: another call may have created one and not yet synced it.
func (d *Dir) syncFolders(name string) error {
	for name != "." {
		name = path.Dir(name)
		if err := d.o.FS.SyncDir(d.path(name)); err != nil {
			return fmt.Errorf("sync directory: %w", err)
		}
	}
	return nil
}

// Delete implements Store. It also removes the folders that become empty.
func (d *Dir) Delete(ctx context.Context, name string) error {
	return d.call(ctx, OpDelete, name, 0, func(context.Context) error {
		if info, err := d.o.FS.Stat(d.path(name)); errors.Is(err, syscall.ENOTDIR) || err == nil && info.IsDir() {
			return nil
		}
		if err := d.o.FS.Remove(d.path(name)); err != nil && !missing(err) {
			return err
		}
		// S9 deletes descriptors before what they refer to, so a deletion must be durable.
		for folder := path.Dir(name); ; folder = path.Dir(folder) {
			if folder != "." && d.o.FS.Remove(d.path(folder)) == nil {
				continue
			}
			if err := d.o.FS.SyncDir(d.path(folder)); folder == "." || !missing(err) {
				return err
			}
		}
	})
}
