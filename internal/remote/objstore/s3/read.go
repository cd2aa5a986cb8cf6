package s3

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/minio/minio-go/v7"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// Read implements objstore.Store.
func (s *Store) Read(ctx context.Context, name string, limit int64) (data []byte, v objstore.Version, err error) {
	err = s.call(ctx, objstore.OpRead, name, limit, func(ctx context.Context) error {
		body, info, _, err := s.c.api.GetObject(ctx, s.bucket, s.prefix+name, minio.GetObjectOptions{})
		if err != nil {
			return err
		}
		defer func() { _ = body.Close() }()
		if v = objstore.Version(info.ETag); v == "" {
			return errNoETag
		}
		data, err = readAll(body, info.Size, limit)
		return err
	})
	if err != nil {
		return nil, "", err
	}
	return data, v, nil
}

// readAll reads a body whose size is -1 if a proxy has dropped it.
func readAll(body io.Reader, size, limit int64) ([]byte, error) {
	if err := objstore.CheckLimit(size, limit); err != nil {
		return nil, err
	}
	if size >= 0 {
		data := make([]byte, size)
		_, err := io.ReadFull(body, data)
		return data, err
	}
	data, err := io.ReadAll(io.LimitReader(body, max(limit, limit+1)))
	if err != nil {
		return nil, err
	}
	return data, objstore.CheckLimit(int64(len(data)), limit)
}

// ReadAt implements objstore.Store.
func (s *Store) ReadAt(ctx context.Context, name string, dst []byte, offset int64) error {
	return s.call(ctx, objstore.OpReadAt, name, int64(len(dst)), func(ctx context.Context) error {
		if len(dst) == 0 || offset < 0 || offset+int64(len(dst)) < 0 { // no valid range header
			size, err := s.size(ctx, name)
			if err != nil {
				return err
			}
			return objstore.CheckRange(offset, len(dst), size)
		}
		body, size, err := s.getRange(ctx, name, offset, int64(len(dst)))
		if err != nil {
			return err
		}
		defer func() { _ = body.Close() }()
		if err := objstore.CheckRange(offset, len(dst), size); err != nil {
			return err
		}
		_, err = io.ReadFull(body, dst)
		return err
	})
}

// getRange returns a body that begins at offset, and the size of the whole object.
func (s *Store) getRange(ctx context.Context, name string, offset, length int64) (io.ReadCloser, int64, error) {
	var o minio.GetObjectOptions
	o.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+length-1))
	body, info, header, err := s.c.api.GetObject(ctx, s.bucket, s.prefix+name, o)
	if err != nil {
		return nil, 0, err
	}
	first, last, size := int64(0), int64(0), info.Size
	if given := header.Get("Content-Range"); given != "" {
		_, err = fmt.Sscanf(given, "bytes %d-%d/%d", &first, &last, &size)
	}
	if err != nil || size < 0 || first != offset && offset < size {
		_ = body.Close()
		return nil, 0, errNoRanges
	}
	return body, size, nil
}

// size asks with GET, because the answer to HEAD does not say whether the object or the bucket is missing.
func (s *Store) size(ctx context.Context, name string) (int64, error) {
	body, size, err := s.getRange(ctx, name, 0, 1)
	if answer, ok := errors.AsType[minio.ErrorResponse](err); ok && answer.Code == "InvalidRange" {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	_, _ = body.Read(make([]byte, 1)) // so that the connection can be used again
	return size, body.Close()
}

func (s *Store) checkSize(ctx context.Context, name string, expected int64) error {
	return s.call(ctx, objstore.OpReadAt, name, 0, func(ctx context.Context) error {
		size, err := s.size(ctx, name)
		if err != nil {
			return err
		}
		return objstore.CheckSize(size, expected)
	})
}
