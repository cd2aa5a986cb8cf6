package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/chronik-io/chronik/internal/platform"
	"github.com/chronik-io/chronik/internal/textfile"
)

// ErrReadable is returned for a private key that every user of the machine can read.
var ErrReadable = errors.New("the private key is world-readable")

// pair is a certificate of this node with its key. It is immutable.
type pair struct {
	path              string
	certText, keyText []byte
	tls               tls.Certificate
	chain             []*x509.Certificate // as in the file, the node's own first
	skipped           Skipped
}

// loadPair reads a certificate and its key. It returns old, which may be nil, if the files are unchanged, or if no client would accept them
// whomever it trusts.
func loadPair(certPath, keyPath string, anyMode bool, old *pair, now time.Time) (*pair, error) {
	info, err := os.Stat(keyPath)
	if err != nil {
		return old, fmt.Errorf("read private key: %w", err)
	}
	if platform.Permissions(info)&0o007 != 0 && !anyMode {
		return old, fmt.Errorf("%w: chmod 600 %s", ErrReadable, keyPath)
	}
	p := &pair{path: certPath}
	if p.certText, err = textfile.Read(certPath); err != nil {
		return old, fmt.Errorf("read certificate: %w", err)
	}
	if p.keyText, err = textfile.Read(keyPath); err != nil {
		return old, fmt.Errorf("read private key: %w", err)
	}
	if old != nil && bytes.Equal(p.certText, old.certText) && bytes.Equal(p.keyText, old.keyText) {
		return old, nil
	}
	cert := splitPEM(certPath, p.certText)
	p.tls, p.chain, err = pairOf(cert, splitPEM(keyPath, p.keyText))
	if p.skipped = cert.skipped(); err == nil && p.skipped != "" && old != nil && old.skipped == "" {
		err = errors.New(string(p.skipped))
	}
	if err != nil {
		return old, fmt.Errorf("certificate and private key: %w", err)
	}
	itself := bundle{pool: poolOf(p.chain[:1])}
	if _, err := itself.verify(p.chain[:1], x509.ExtKeyUsageServerAuth, now); err != nil {
		return old, p.explain(err, "serverAuth")
	}
	return p, nil
}

// explain names the file in an error of verification, and the usage if that is what the certificate lacks.
func (p *pair) explain(err error, usage string) error {
	if invalid := (x509.CertificateInvalidError{}); errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage {
		return fmt.Errorf("%s lacks the extended key usage %s", p.path, usage)
	}
	return fmt.Errorf("%s: %w", p.path, err)
}

// untrusted returns why the certificate has no valid chain to an authority of b, or nil.
func (p *pair) untrusted(b *bundle, now time.Time) error {
	_, err := b.verify(p.chain, x509.ExtKeyUsageServerAuth, now)
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("%s has no chain from its issuer %s to an authority in %s: %w", p.path, p.chain[0].Issuer, b.path, err)
	}
	return p.explain(err, "serverAuth")
}

// revoked returns ErrRevoked if the certificate or one of its authorities is revoked.
func (p *pair) revoked(t *trust, now time.Time) error {
	if _, err := t.admit(p.chain, x509.ExtKeyUsageServerAuth, now); errors.Is(err, ErrRevoked) {
		return fmt.Errorf("%s: %w", p.path, err)
	}
	return nil
}

// unfit returns why other nodes that trust t would refuse the certificate for a node, or nil.
func (p *pair) unfit(t *trust, node int32, now time.Time) error {
	if err := p.untrusted(t.bundle, now); err != nil {
		return err
	}
	switch id, ok := NodeID(p.chain[0]); {
	case !ok:
		return fmt.Errorf("%s lacks the URI %s", p.path, nodeURI(node))
	case id != node:
		return fmt.Errorf("%s is the certificate of node %d: it needs the URI %s", p.path, id, nodeURI(node))
	}
	if _, err := t.admit(p.chain, x509.ExtKeyUsageClientAuth, now); err != nil {
		return p.explain(err, "clientAuth")
	}
	return nil
}
