package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

var errNoETag = errors.New("the server has not confirmed the object with an ETag")

// Store is a prefix in a bucket.
type Store struct {
	c      *Client
	bucket string
	prefix string // empty, or ends with "/"
}

// String implements objstore.Store.
func (s *Store) String() string { return strings.TrimSuffix("s3://"+s.bucket+"/"+s.prefix, "/") }

// upload is the content of a PUT. The transport may go on reading it after a request has failed, so it is a loan.
type upload struct {
	*objstore.Loan
	size int64
	md5  string
}

func newUpload(data []byte) upload {
	return upload{objstore.Lend(data), int64(len(data)), base64.StdEncoding.EncodeToString(objstore.Digest(md5.New(), data))}
}

func (s *Store) put(ctx context.Context, name string, u upload, h headers, o minio.PutObjectOptions) (objstore.Version, error) {
	o.ServerSideEncryption = h
	o.DisableContentSha256 = true // the signature covers Content-MD5
	info, err := s.c.api.PutObject(ctx, s.bucket, s.prefix+name, io.NewSectionReader(u, 0, u.size), u.size, u.md5, "", o)
	if err == nil && info.ETag == "" {
		err = errNoETag
	}
	return objstore.Version(info.ETag), err
}

// Put implements objstore.Store.
func (s *Store) Put(ctx context.Context, name string, data []byte) error {
	u := newUpload(data)
	defer u.End()
	return s.call(ctx, objstore.OpPut, name, u.size, func(ctx context.Context) error {
		var o minio.PutObjectOptions
		if s.c.pacer.rate > 0 {
			o.Progress = paced{ctx, &s.c.pacer}
		}
		_, err := s.put(ctx, name, u, s.c.writeHeaders(), o)
		return err
	})
}

// Replace implements objstore.Store. Some servers take If-Match only without quotes. That form is tried only after the server has refused
// a condition that holds, because another server might ignore it.
func (s *Store) Replace(ctx context.Context, name string, data []byte, old objstore.Version) (objstore.Version, error) {
	if old == "" {
		return s.putIf(ctx, name, data, "If-None-Match", "*")
	}
	if s.c.takesBare.Load() {
		return s.putIf(ctx, name, data, "If-Match", string(old))
	}
	version, err := s.putIf(ctx, name, data, "If-Match", `"`+string(old)+`"`)
	if err == nil {
		s.c.takesQuoted.Store(true)
	}
	if !errors.Is(err, objstore.ErrChanged) || s.c.takesQuoted.Load() {
		return version, err
	}
	switch _, current, failure := s.Read(ctx, name, maxAnswerBytes); {
	case failure != nil && !errors.Is(failure, objstore.ErrSize) && !errors.Is(failure, objstore.ErrNotFound):
		return "", fmt.Errorf("check a refused write: %w", failure)
	case current != old:
		return "", err
	}
	if version, err = s.putIf(ctx, name, data, "If-Match", string(old)); err == nil {
		s.c.takesBare.Store(true)
	}
	return version, err
}

// putIf writes an object with a conditional header.
func (s *Store) putIf(ctx context.Context, name string, data []byte, header, value string) (objstore.Version, error) {
	h := s.c.writeHeaders()
	h[header] = value
	u := newUpload(data)
	defer u.End()
	var version objstore.Version
	tries := 0
	err := s.call(ctx, objstore.OpReplace, name, u.size, func(ctx context.Context) (err error) {
		tries++
		version, err = s.put(ctx, name, u, h, minio.PutObjectOptions{})
		return err
	})
	if tries > 1 && errors.Is(err, objstore.ErrChanged) { // perhaps by an earlier try, whose answer was lost
		switch stored, v, failure := s.Read(ctx, name, u.size); {
		case failure == nil && bytes.Equal(stored, data):
			return v, nil
		case failure != nil && !errors.Is(failure, objstore.ErrSize) && !errors.Is(failure, objstore.ErrNotFound):
			return "", fmt.Errorf("check a repeated write: %w", failure)
		}
	}
	return version, err
}

// Copy implements objstore.Store.
func (s *Store) Copy(ctx context.Context, name string, from objstore.Store, source string, size int64) error {
	other, ok := from.(*Store)
	if !ok || other.c != s.c {
		return s.c.relay.Copy(ctx, s, name, from, source, size)
	}
	if err := other.checkSize(ctx, source, size); err != nil {
		return err
	}
	err := s.call(ctx, objstore.OpCopy, name, size, func(ctx context.Context) error {
		info, err := s.c.api.CopyObject(ctx, other.bucket, other.prefix+source, s.bucket, s.prefix+name, s.c.writeHeaders(), minio.CopySrcOptions{}, minio.PutObjectOptions{})
		if err == nil && info.ETag == "" { // S3 reports a late failure with status 200, and the library takes that for an empty result
			return errNoETag
		}
		return err
	})
	if errors.Is(err, errNotImplemented) {
		return s.c.relay.Copy(ctx, s, name, from, source, size)
	}
	return err
}

// Delete implements objstore.Store.
func (s *Store) Delete(ctx context.Context, name string) error {
	err := s.call(ctx, objstore.OpDelete, name, 0, func(ctx context.Context) error {
		return s.c.api.RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{})
	})
	if errors.Is(err, objstore.ErrNotFound) { // Amazon answers 204, but not every server does
		return nil
	}
	return err
}
