package objstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"time"
)

// The lock of an object is the folder .NAME.lock beside it, with one file: the holder's new content. A caller takes the lock by renaming
// such a folder into place, which fails while another one is there. It compares the version, and renames its file to the object.
//
// Removing that file takes the lock away, and is safe at any time, because the holder's rename then fails. So neither a hung nor an ended
// process keeps the lock, no clock matters for safety, and a network file system needs no lock service.
const (
	lockPatience    = 5 * time.Second // until the lock is taken from its holder
	lockPoll        = 10 * time.Millisecond
	maxReplaceBytes = 64 << 20 // of the object that is replaced
)

// Replace implements Store.
func (d *Dir) Replace(ctx context.Context, name string, data []byte, old Version) (Version, error) {
	loan, size := Lend(data), int64(len(data))
	defer loan.End()
	err := d.call(ctx, OpReplace, name, size, func(ctx context.Context) error {
		temp := d.newTemp()
		defer func() { _ = d.o.FS.RemoveAll(temp) }() // or else newTemp removes it later
		token := filepath.Base(temp)
		if err := d.write(ctx, filepath.Join(temp, token), loan, size); err != nil {
			return err
		}
		lock := path.Join(path.Dir(name), "."+path.Base(name)+".lock")
		held := filepath.Join(d.path(lock), token)
		defer d.unlock(held)
		if err := d.lock(ctx, temp, lock); err != nil {
			return err
		}
		return d.commit(ctx, held, name, old)
	})
	if err != nil {
		return "", err
	}
	return VersionOf(data), nil
}

// lock renames the folder temp to lock as soon as that is free.
func (d *Dir) lock(ctx context.Context, temp, lock string) error {
	holder, since := "", time.Now()
	for {
		if err := d.move(ctx, temp, lock); !errors.Is(err, fs.ErrExist) {
			return err
		}
		entries, err := d.o.FS.ReadDir(d.path(lock))
		switch {
		case err != nil && !missing(err):
			return err
		case len(entries) == 0:
			_ = d.o.FS.Remove(d.path(lock)) // fails if somebody has taken it meanwhile
		default:
			if entries[0].Name() != holder {
				holder, since = entries[0].Name(), time.Now()
			}
			info, err := entries[0].Info()
			if time.Since(since) >= lockPatience || err == nil && time.Since(info.ModTime()) >= 2*lockPatience {
				d.unlock(filepath.Join(d.path(lock), holder))
			}
		}
		time.Sleep(lockPoll)
	}
}

// unlock releases the lock if the file is still in it. After a failure, the next caller does so.
func (d *Dir) unlock(held string) {
	_ = d.o.FS.Remove(held)
	_ = d.o.FS.Remove(filepath.Dir(held)) // only if it is empty
}

func (d *Dir) commit(ctx context.Context, held, name string, old Version) error {
	var current Version
	switch data, err := d.read(name, maxReplaceBytes); {
	case err == nil:
		current = VersionOf(data)
	case !errors.Is(err, ErrNotFound):
		return err
	}
	if current != old {
		return ErrChanged
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	if err := d.o.FS.Rename(held, d.path(name)); missing(err) {
		return fmt.Errorf("the file system was too slow, and another call has taken the lock: %w", err)
	} else if err != nil {
		return err
	}
	return d.syncFolders(name)
}
