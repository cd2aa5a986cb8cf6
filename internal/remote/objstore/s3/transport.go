package s3

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/textfile"
)

const (
	dialTimeout    = 10 * time.Second
	idleTimeout    = 15 * time.Second
	maxIdle        = 64 // connections; more than a node's downloads and uploads together
	maxHeaderBytes = 64 << 10
	maxAnswerBytes = 8 << 20 // of a body that is not an object
	writePatience  = 3       // times the stall: the server answers a write only when the object is durable
)

// newTransport uses HTTP/1.1, so that each download has a connection of its own.
func newTransport(ca string) (*http.Transport, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca != "" {
		text, err := textfile.Read(ca)
		if err != nil {
			return nil, err
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s has no certificate in PEM format", ca)
		}
	}
	return &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: dialTimeout, Control: limitUnsent}).DialContext, TLSClientConfig: config,
		TLSHandshakeTimeout: dialTimeout, MaxIdleConns: maxIdle, MaxIdleConnsPerHost: maxIdle, IdleConnTimeout: idleTimeout,
		MaxResponseHeaderBytes: maxHeaderBytes, DisableCompression: true}, nil
}

// guard ends requests that make no progress, and refuses answers that the library would misread.
type guard struct {
	next  http.RoundTripper
	stall time.Duration
}

// RoundTrip implements http.RoundTripper.
func (g guard) RoundTrip(r *http.Request) (*http.Response, error) {
	stall := g.stall
	if r.Method == http.MethodPut {
		stall *= writePatience
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	timer := time.AfterFunc(stall, func() { cancel(fmt.Errorf("the server has not responded for %v", stall)) })
	progress := func(n int) {
		timer.Reset(stall)
		moved(ctx, n)
	}
	end := func() {
		timer.Stop()
		cancel(nil)
	}
	r = r.WithContext(ctx)
	if r.Body != nil {
		r.Body = &watched{r.Body, progress, func() {}}
	}
	answer, err := g.next.RoundTrip(r)
	if err != nil {
		end()
		return nil, err
	}
	progress(0)
	answer.Body = &watched{answer.Body, progress, end}
	if isWebPage(answer) {
		_ = answer.Body.Close()
		return nil, errNotS3
	}
	if ignoresEncryption(r, answer) {
		_ = answer.Body.Close()
		return nil, errNotEncrypted
	}
	if r.Method != http.MethodGet || r.URL.RawQuery != "" || answer.StatusCode >= http.StatusMultipleChoices {
		answer.Body = http.MaxBytesReader(nil, answer.Body, maxAnswerBytes)
	}
	return answer, nil
}

// isWebPage recognizes the answers of a console or a proxy that the library takes for an empty listing or a missing object.
func isWebPage(answer *http.Response) bool {
	kind := answer.Header.Get("Content-Type")
	html := strings.HasPrefix(kind, "text/html") && answer.ContentLength != 0
	return answer.StatusCode == http.StatusOK && html || answer.StatusCode == http.StatusNotFound && (html || strings.HasPrefix(kind, "text/plain"))
}

// watched is a body that reports its progress and its end.
type watched struct {
	body     io.ReadCloser
	progress func(bytes int)
	end      func()
}

// Read implements io.Reader.
func (w *watched) Read(p []byte) (int, error) {
	n, err := w.body.Read(p)
	if n > 0 {
		w.progress(n)
	}
	return n, err
}

// Close implements io.Closer.
func (w *watched) Close() error {
	defer w.end()
	return w.body.Close()
}
