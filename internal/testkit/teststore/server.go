package teststore

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// The only bucket of a Server, and its keys.
const (
	Bucket    = "test"
	AccessKey = "test"
	SecretKey = "testtest"
)

const maxObjectBytes = 1 << 30

// Server answers the requests of package s3 on loopback. It checks the access key and Content-MD5, but no signature.
type Server struct {
	Endpoint string
	KeysFile string

	store     objstore.Store
	plain     objstore.Store // store without its faults and counts
	intercept atomic.Pointer[Interceptor]
}

// Interceptor answers a request in place of the server, which is next.
type Interceptor func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc)

// Serve puts a store behind a server until the test ends. Each request is one call of the store; a copy first reads one byte.
func Serve(t testing.TB, store objstore.Store) *Server {
	s := &Server{store: store, plain: store, KeysFile: KeysFile(t, AccessKey, SecretKey)}
	if f, ok := store.(*objstore.Faulty); ok {
		s.plain = f.Inner()
	}
	server := httptest.NewServer(s)
	t.Cleanup(func() {
		_ = server.Config.Close() // ends the calls that hang
		server.Close()
	})
	s.Endpoint = server.URL
	return s
}

// URL returns the URL of a prefix, which may be empty.
func (s *Server) URL(prefix string) string { return "s3://" + path.Join(Bucket, prefix) }

// Env returns the variables that give a node the store at a prefix, which may be empty.
func (s *Server) Env(prefix string) []string { return BucketEnv(s.URL(prefix), s.Endpoint, s.KeysFile) }

// Intercept passes all later requests to i; nil for none.
func (s *Server) Intercept(i Interceptor) { s.intercept.Store(&i) }

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if i := s.intercept.Load(); i != nil && *i != nil {
		(*i)(w, r, s.serve)
		return
	}
	s.serve(w, r)
}

// Refuse answers with an error of S3.
func Refuse(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, html.EscapeString(message))
}

var errBadDigest = errors.New("the body does not match Content-MD5")

var refusals = []struct {
	err    error
	status int
	code   string
}{
	{objstore.ErrNotFound, http.StatusNotFound, "NoSuchKey"},
	{objstore.ErrNoBucket, http.StatusNotFound, "NoSuchBucket"},
	{objstore.ErrChanged, http.StatusPreconditionFailed, "PreconditionFailed"},
	{objstore.ErrSize, http.StatusRequestedRangeNotSatisfiable, "InvalidRange"},
	{objstore.ErrDenied, http.StatusForbidden, "AccessDenied"},
	{objstore.ErrNoConditions, http.StatusNotImplemented, "NotImplemented"},
	{errBadDigest, http.StatusBadRequest, "BadDigest"},
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	if !strings.Contains(r.Header.Get("Authorization"), "Credential="+AccessKey+"/") {
		Refuse(w, http.StatusForbidden, "InvalidAccessKeyId", "unknown access key")
		return
	}
	err := s.dispatch(w, r)
	for _, each := range refusals {
		if errors.Is(err, each.err) {
			Refuse(w, each.status, each.code, err.Error())
			return
		}
	}
	if err != nil {
		Refuse(w, http.StatusInternalServerError, "InternalError", err.Error())
	}
}

func (s *Server) dispatch(w http.ResponseWriter, r *http.Request) error {
	bucket, name, _ := strings.Cut(r.URL.Path[1:], "/")
	switch {
	case bucket != Bucket:
		return objstore.ErrNoBucket
	case name == "":
		return s.list(w, r)
	case r.Method == http.MethodGet:
		return s.get(w, r, name)
	case r.Method == http.MethodDelete:
		err := s.store.Delete(r.Context(), name)
		if err == nil {
			w.WriteHeader(http.StatusNoContent)
		}
		return err
	case r.Header.Get("X-Amz-Copy-Source") != "":
		return s.copy(w, r, name)
	}
	return s.put(w, r, name)
}

// size returns the size of an object, or 0 if it is missing.
func (s *Server) size(ctx context.Context, name string) int64 {
	folder, _ := path.Split(name)
	objects, _, _ := s.plain.List(ctx, folder, name[:len(name)-1]) // the call that follows reports errors
	for _, o := range objects {
		if o.Name == name {
			return o.Size
		}
	}
	return 0
}

func (s *Server) get(w http.ResponseWriter, r *http.Request, name string) (err error) {
	var data []byte
	var first, last int64
	status := http.StatusOK
	if _, ranged := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-%d", &first, &last); ranged == nil {
		size := s.size(r.Context(), name)
		last = max(first, min(last, size-1))
		data, status = make([]byte, last-first+1), http.StatusPartialContent
		err = s.store.ReadAt(r.Context(), name, data, first)
		w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", first, last, size))
	} else {
		var v objstore.Version
		data, v, err = s.store.Read(r.Context(), name, maxObjectBytes)
		w.Header().Set("ETag", strconv.Quote(string(v)))
	}
	if err != nil {
		return err
	}
	w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.Itoa(len(data)))
	w.WriteHeader(status)
	_, _ = w.Write(data) // the client may have left
	return nil
}

func (s *Server) put(w http.ResponseWriter, r *http.Request, name string) error {
	data, err := io.ReadAll(io.LimitReader(r.Body, maxObjectBytes))
	if sum := md5.Sum(data); err != nil || base64.StdEncoding.EncodeToString(sum[:]) != r.Header.Get("Content-Md5") {
		return errBadDigest
	}
	v := objstore.VersionOf(data)
	if old := strings.Trim(r.Header.Get("If-Match"), `"`); old != "" || r.Header.Get("If-None-Match") == "*" {
		v, err = s.store.Replace(r.Context(), name, data, objstore.Version(old))
	} else {
		err = s.store.Put(r.Context(), name, data)
	}
	w.Header().Set("ETag", strconv.Quote(string(v)))
	return err
}

func (s *Server) copy(w http.ResponseWriter, r *http.Request, name string) error {
	source, err := url.PathUnescape(strings.TrimPrefix(r.Header.Get("X-Amz-Copy-Source"), Bucket+"/"))
	if err == nil {
		err = s.store.Copy(r.Context(), name, s.store, source, s.size(r.Context(), source))
	}
	if err == nil {
		w.Header().Set("Content-Type", "application/xml")
		fmt.Fprint(w, `<CopyObjectResult><ETag>"copied"</ETag></CopyObjectResult>`)
	}
	return err
}
