package s3

import (
	"context"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// each calls visit with the entries of a listing until it returns false. The library follows the continuation tokens: a page may be
// short, or empty, before the end.
func (s *Store) each(ctx context.Context, o minio.ListObjectsOptions, visit func(minio.ObjectInfo) bool) error {
	o.MaxKeys = objstore.MaxList
	for entry := range s.c.api.ListObjectsIter(ctx, s.bucket, o) {
		if entry.Err != nil {
			return entry.Err
		}
		if !strings.HasPrefix(entry.Key, o.Prefix) {
			return errBadListing
		}
		if !visit(entry) {
			return nil
		}
	}
	return ctx.Err() // which ends the library's listing without an error
}

// List implements objstore.Store. After a full page, more is true even if the next one is empty.
func (s *Store) List(ctx context.Context, folder, after string) (objects []objstore.Object, more bool, err error) {
	o := minio.ListObjectsOptions{Prefix: s.prefix + folder, Recursive: true}
	if after > folder {
		o.StartAfter = s.prefix + after
	}
	err = s.call(ctx, objstore.OpList, folder, 0, func(ctx context.Context) error {
		objects = nil
		last, sorted := after, true
		err := s.each(ctx, o, func(entry minio.ObjectInfo) bool {
			name := entry.Key[len(s.prefix):]
			if objstore.CheckName(name) != nil { // such as the marker of a folder that was created in a console
				return true
			}
			sorted, last = name > last, name
			objects = append(objects, objstore.Object{Name: name, Size: entry.Size, Modified: entry.LastModified})
			return sorted && len(objects) < objstore.MaxList
		})
		if !sorted {
			return errBadListing
		}
		return err
	})
	if err != nil {
		return nil, false, err
	}
	return objects, len(objects) == objstore.MaxList, nil
}

// Folders implements objstore.Store.
func (s *Store) Folders(ctx context.Context, folder string, limit int) (names []string, err error) {
	err = s.call(ctx, objstore.OpFolders, folder, 0, func(ctx context.Context) error {
		names = nil
		err := s.each(ctx, minio.ListObjectsOptions{Prefix: s.prefix + folder}, func(entry minio.ObjectInfo) bool {
			name, isFolder := strings.CutSuffix(entry.Key[len(s.prefix+folder):], "/")
			if isFolder && objstore.CheckName(name) == nil {
				names = append(names, name)
			}
			return len(names) <= limit
		})
		if len(names) > limit {
			return lasting{objstore.TooManyFolders(limit)}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}
