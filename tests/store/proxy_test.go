package store

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"
)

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
