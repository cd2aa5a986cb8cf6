package objstore

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
)

// entry is a file or folder with its name in the store. That of a folder ends with "/", so entries sort as their objects do.
type entry struct {
	name string
	fs.DirEntry
}

// entries returns what a folder holds, sorted, without what cannot be an object or a folder of objects.
func (d *Dir) entries(folder string) ([]entry, error) {
	all, err := d.o.FS.ReadDir(d.path(folder))
	if err != nil && !missing(err) {
		return nil, err
	}
	var entries []entry
	for _, e := range all {
		switch name := folder + e.Name(); {
		case CheckName(name) != nil || name == "lost+found":
		case e.IsDir():
			entries = append(entries, entry{name + "/", e})
		case e.Type().IsRegular():
			entries = append(entries, entry{name, e})
		}
	}
	slices.SortFunc(entries, func(a, b entry) int { return strings.Compare(a.name, b.name) })
	return entries, nil
}

// walk appends the objects below folder that sort after the name after, until there are limit.
func (d *Dir) walk(ctx context.Context, objects []Object, folder, after string, limit int) ([]Object, error) {
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	entries, err := d.entries(folder)
	for _, e := range entries {
		switch {
		case err != nil || len(objects) == limit:
			return objects, err
		case e.IsDir() && (e.name > after || strings.HasPrefix(after, e.name)):
			objects, err = d.walk(ctx, objects, e.name, after, limit)
		case e.name > after:
			if info, failure := e.Info(); failure == nil {
				objects = append(objects, Object{e.name, info.Size(), info.ModTime()})
			} else if !missing(failure) {
				return nil, failure
			}
		}
	}
	return objects, err
}

// List implements Store.
func (d *Dir) List(ctx context.Context, folder, after string) ([]Object, bool, error) {
	var objects []Object
	err := d.call(ctx, OpList, folder, 0, func(ctx context.Context) (err error) {
		objects, err = d.walk(ctx, nil, folder, after, MaxList+1)
		return err
	})
	if err != nil {
		return nil, false, err
	}
	return objects[:min(len(objects), MaxList)], len(objects) > MaxList, nil
}

// Folders implements Store. As in a bucket, a folder exists only while there is an object below it.
func (d *Dir) Folders(ctx context.Context, folder string, limit int) ([]string, error) {
	var names []string
	err := d.call(ctx, OpFolders, folder, 0, func(ctx context.Context) error {
		entries, err := d.entries(folder)
		for _, e := range entries {
			if !e.IsDir() {
				continue
			}
			// A folder that this user cannot read is listed, so that the error comes from using it, and the others can be used.
			first, err := d.walk(ctx, nil, e.name, "", 1)
			if err != nil && !errors.Is(err, fs.ErrPermission) {
				return err
			}
			if err != nil || len(first) > 0 {
				names = append(names, e.Name())
			}
			if len(names) > limit {
				return TooManyFolders(limit)
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(names)
	return names, nil
}
