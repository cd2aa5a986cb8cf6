package store

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/remote/objstore/s3"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

// server is an S3 server with the bucket and the keys of package teststore.
type server struct {
	endpoint      string
	pause, resume func()
}

// bucket is a store on a server, with a prefix for each test.
type bucket struct {
	server server
	proxy  *proxy
	name   string // that the nodes are given
	keys   string // their file
}

// onServer returns a rig without nodes whose store is on a server.
func onServer(t *testing.T, s server) *rig {
	r := newRig(t, 5*time.Minute)
	r.bucket = bucket{s, newProxy(t, s.endpoint), teststore.Bucket, teststore.KeysFile(t, teststore.AccessKey, teststore.SecretKey)}
	c, err := s3.NewClient(s3.Options{Endpoint: s.endpoint, Region: "us-east-1", KeysFile: teststore.KeysFile(t, teststore.AccessKey, teststore.SecretKey)})
	r.must(err)
	t.Cleanup(c.Close)
	r.store = c.Open(teststore.Bucket, path.Base(t.Name()))
	r.options = []kgo.Opt{kgo.UnknownTopicRetries(-1), kgo.AlwaysRetryEOF()}
	return r
}

func (r *rig) url() string { return "s3://" + r.bucket.name + "/" + path.Base(r.Name()) }

// foundOnServer starts a new cluster on empty disks.
func (r *rig) foundOnServer(nodes int, sweepEvery time.Duration) {
	r.found(setup{nodes: nodes, speedup: 10, sweepEvery: sweepEvery, top: "wal_max_bytes = 268435456\n", env: teststore.BucketEnv(r.url(), r.proxy.endpoint, r.keys)})
}

// killAtChunk runs begin, and kills all nodes while they write their nth chunk since. That request still reaches the server.
func (r *rig) killAtChunk(n int64, begin func()) {
	r.Helper()
	var count atomic.Int64
	reached, killed := make(chan struct{}), make(chan struct{})
	defer close(killed)
	defer r.proxy.set(nil)
	r.proxy.set(func(_ http.ResponseWriter, req *http.Request) bool {
		if req.Method != http.MethodPut || !strings.HasSuffix(req.URL.Path, ".chunk") {
			return true
		}
		at := count.Add(1)
		if at == n {
			close(reached)
		} else if at > n {
			<-killed
		}
		return true
	})
	begin()
	select {
	case <-reached:
		r.killAll()
	case <-r.ctx.Done():
		r.Fatalf("only %d chunks were written", count.Load())
	}
}

// setKeys replaces the nodes' file with the credentials.
func (r *rig) setKeys(accessKey, secretKey string) {
	r.must(os.Rename(teststore.KeysFile(r, accessKey, secretKey), r.keys))
}

// proxy stands between the nodes and the server, and shows each request to a hook.
type proxy struct {
	endpoint string

	mu   sync.Mutex // guards hook
	hook hook
}

// hook may wait, change a request, or answer it itself and return false.
type hook func(http.ResponseWriter, *http.Request) (pass bool)

func newProxy(t *testing.T, endpoint string) *proxy {
	target, err := url.Parse(endpoint)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true}
	forward := &httputil.ReverseProxy{Transport: transport, ErrorLog: log.New(io.Discard, "", 0), Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Host = r.In.Host // it is signed
	}}
	p := &proxy{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.mu.Lock()
		h := p.hook
		p.mu.Unlock()
		if h == nil || h(w, r) {
			forward.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(func() {
		_ = server.Config.Close() // ends the calls that hang
		server.Close()
		transport.CloseIdleConnections()
	})
	p.endpoint = server.URL
	return p
}

func (p *proxy) set(h hook) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hook = h
}
