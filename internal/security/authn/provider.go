package authn

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/textfile"
	"github.com/go-jose/go-jose/v4"
)

const (
	keysTimeout  = 5 * time.Second
	maxKeysBytes = 4 << 20
)

// published is a provider's JWK set.
type published struct {
	keys []jose.JSONWebKey // those that can verify a signature
	// maxAge is the time after which the provider wants them read again; 0 if it does not say.
	maxAge time.Duration
	// exposed is set if a redirection made the keys cross a network without TLS.
	exposed bool
}

// read reads the provider's keys. Its errors contain nothing of the body that the provider sent.
func (t *Tokens) read(ctx context.Context) (p published, err error) {
	u, err := url.Parse(t.KeysURL)
	if err != nil {
		return p, errors.New("the address is malformed") // err has the address, which may have a password
	}
	var body []byte
	if u.Scheme == "file" {
		p.maxAge = keysEvery
		body, err = readKeysFile(cmp.Or(u.Path, u.Opaque))
	} else {
		body, err = t.download(ctx, &p)
	}
	if err == nil {
		p.keys, err = parseKeys(body)
	}
	return p, err
}

func readKeysFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	return readKeysText(f)
}

func readKeysText(r io.Reader) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, maxKeysBytes+1))
	if err != nil {
		return nil, err
	}
	if len(b) > maxKeysBytes {
		return nil, fmt.Errorf("the JWK set is larger than %d MiB", maxKeysBytes>>20)
	}
	return textfile.Decode(b)
}

// download requests the JWK set, and records in p what the headers say. Redirections are followed to http and https only.
func (t *Tokens) download(ctx context.Context, p *published) ([]byte, error) {
	roots, err := t.authorities()
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, t.KeysURL, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Cache-Control", "no-cache")
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true,
		MaxResponseHeaderBytes: 1 << 20}
	resp, err := (&http.Client{Transport: transport, Timeout: keysTimeout}).Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the provider answered %d %s", resp.StatusCode, http.StatusText(resp.StatusCode))
	}
	for r := resp.Request; r.Response != nil; r = r.Response.Request {
		p.exposed = p.exposed || exposed(r.URL)
	}
	p.maxAge = maxAge(resp.Header)
	return readKeysText(resp.Body)
}

// authorities returns the authorities of the provider's certificate, nil for those of the system.
func (t *Tokens) authorities() (*x509.CertPool, error) {
	if t.KeysCA == "" {
		return nil, nil
	}
	roots, skipped, err := certs.ReadAuthorities(t.KeysCA)
	if err == nil && skipped != "" {
		return nil, errors.New(string(skipped))
	}
	return roots, err
}

// CheckAuthorities returns an error if KeysCA is set and is not a file with certificates.
func (t *Tokens) CheckAuthorities() error {
	_, err := t.authorities()
	return err
}

// exposed reports whether a request to an address crosses a network without TLS.
func exposed(u *url.URL) bool {
	address, err := netip.ParseAddr(u.Hostname())
	return u.Scheme == "http" && !strings.EqualFold(u.Hostname(), "localhost") && (err != nil || !address.IsLoopback())
}

// maxAge returns the max-age of a response, or 0.
func maxAge(h http.Header) time.Duration {
	for directive := range strings.SplitSeq(strings.ToLower(strings.Join(h.Values("Cache-Control"), ",")), ",") {
		if text, ok := strings.CutPrefix(strings.TrimSpace(directive), "max-age="); ok {
			if seconds, err := strconv.ParseUint(text, 10, 31); err == nil {
				return time.Duration(seconds) * time.Second
			}
		}
	}
	return 0
}

// parseKeys returns the public keys in a JWK set. It ignores keys that it does not understand (RFC 7517, section 5).
func parseKeys(body []byte) ([]jose.JSONWebKey, error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if json.Unmarshal(body, &set) != nil || set.Keys == nil {
		return nil, errors.New(`the content is not a JWK set, which is JSON with a list named "keys"`)
	}
	var keys []jose.JSONWebKey
	for _, raw := range set.Keys {
		var k jose.JSONWebKey
		if k.UnmarshalJSON(raw) == nil && k.IsPublic() && k.Valid() && (k.Algorithm == "" || signs(k.Algorithm)) {
			keys = append(keys, k)
		}
	}
	return keys, nil
}
