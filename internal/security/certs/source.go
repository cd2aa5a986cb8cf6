package certs

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync/atomic"
	"time"
)

const (
	// reloadEvery is how often the files are read. They are compared by content, so replaced files and replaced links are noticed alike.
	reloadEvery = 2 * time.Second
	// warnBefore is how long before a certificate expires the log begins to warn, and warnEvery how often.
	warnBefore = 30 * 24 * time.Hour
	warnEvery  = 24 * time.Hour
)

// ErrReadable is returned for a private key that every user of the machine can read.
var ErrReadable = errors.New("the private key is world-readable")

// Files are the paths of a node's certificates, in PEM.
type Files struct {
	CA   string // the authorities to trust; during a change of the authority it contains the old and the new one. See listOf for revocations
	Cert string
	Key  string
	// AnyMode accepts a key that every user can read, as some containers provide it.
	AnyMode bool
}

// Source provides a node's current certificates. Its TLS configurations use new files without a restart; connections that are open keep
// theirs.
type Source struct {
	files   Files
	logger  *slog.Logger
	current atomic.Pointer[material]
	refused []byte    // content that was refused, so that it is logged once; owned by Run
	warned  time.Time // owned by Run
}

// material is what the files contained when they were last complete.
type material struct {
	content []byte
	pair    tls.Certificate
	trusted *x509.CertPool
	revoked map[string]bool // see serial
}

// Open loads the files.
func Open(files Files, logger *slog.Logger) (*Source, error) {
	s := &Source{files: files, logger: logger}
	content, err := s.read()
	if err != nil {
		return nil, err
	}
	m, err := parse(content, time.Now())
	if err != nil {
		return nil, err
	}
	s.current.Store(m)
	return s, nil
}

// Certificate returns the node's current certificate.
func (s *Source) Certificate() *x509.Certificate { return s.current.Load().pair.Leaf }

// Run loads new files until ctx is done.
func (s *Source) Run(ctx context.Context) error {
	t := time.NewTicker(reloadEvery)
	defer t.Stop()
	for {
		s.reload(time.Now())
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
	}
}

// reload loads the files if they have changed, and warns before the certificate expires.
func (s *Source) reload(now time.Time) {
	content, err := s.read()
	if err == nil && !bytes.Equal(content.joined(), s.current.Load().content) {
		var m *material
		if m, err = parse(content, now); err == nil {
			s.current.Store(m)
			s.refused, s.warned = nil, time.Time{}
			s.logger.Info("certificate loaded", "until", m.pair.Leaf.NotAfter.Format(time.DateOnly), "revoked", len(m.revoked))
		}
	}
	if err != nil {
		if problem := append(content.joined(), err.Error()...); !bytes.Equal(problem, s.refused) {
			s.refused = problem
			s.logger.Error("cannot load new certificate, the previous one stays in use", "error", err)
		}
	} else {
		s.refused = nil
	}
	if left := s.Certificate().NotAfter.Sub(now); left < warnBefore && now.Sub(s.warned) >= warnEvery {
		s.warned = now
		s.logger.Warn("certificate expires soon", "until", s.Certificate().NotAfter.Format(time.DateOnly), "days", int(left.Hours()/24))
	}
}

// contents are the contents of the files. The revocation list is optional.
type contents struct{ ca, cert, key, crl []byte }

func (c contents) joined() []byte { return bytes.Join([][]byte{c.ca, c.cert, c.key, c.crl}, []byte{0}) }

func (s *Source) read() (c contents, err error) {
	info, err := os.Stat(s.files.Key)
	if err != nil {
		return c, fmt.Errorf("read private key: %w", err)
	}
	if info.Mode().Perm()&0o007 != 0 && !s.files.AnyMode {
		return c, fmt.Errorf("%w: chmod 600 %s", ErrReadable, s.files.Key)
	}
	for _, f := range []struct {
		into *[]byte
		path string
	}{{&c.ca, s.files.CA}, {&c.cert, s.files.Cert}, {&c.key, s.files.Key}} {
		if *f.into, err = os.ReadFile(f.path); err != nil {
			return contents{}, fmt.Errorf("read certificate: %w", err)
		}
	}
	c.crl, err = os.ReadFile(listOf(s.files.CA))
	if m := s.current.Load(); errors.Is(err, fs.ErrNotExist) && (m == nil || len(m.revoked) == 0) {
		err = nil
	}
	if err != nil {
		return contents{}, fmt.Errorf("read revocation list: %w", err)
	}
	return c, nil
}

// parse checks that the files are consistent: the key belongs to the certificate, an authority has signed it, and it is valid now.
func parse(c contents, now time.Time) (*material, error) {
	m := &material{content: c.joined(), trusted: x509.NewCertPool()}
	if !m.trusted.AppendCertsFromPEM(c.ca) {
		return nil, errors.New("the CA file contains no certificate")
	}
	var err error
	if m.revoked, err = parseLists(c.crl, c.ca); err != nil {
		return nil, err
	}
	if m.pair, err = tls.X509KeyPair(c.cert, c.key); err != nil {
		return nil, fmt.Errorf("certificate and private key: %w", err)
	}
	if err := verify(m, m.pair.Certificate, x509.ExtKeyUsageServerAuth, now); err != nil {
		return nil, fmt.Errorf("certificate: %w", err)
	}
	return m, nil
}

// verify checks a chain of certificates, the subject's first.
func verify(m *material, chain [][]byte, usage x509.ExtKeyUsage, now time.Time) error {
	o := x509.VerifyOptions{Roots: m.trusted, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: now}
	var leaf *x509.Certificate
	for i, der := range chain {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return err
		}
		if i == 0 {
			leaf = c
		} else {
			o.Intermediates.AddCert(c)
		}
	}
	if leaf == nil {
		return errors.New("there is none")
	}
	_, err := leaf.Verify(o)
	return err
}

// Server returns the configuration of a listener. Clients must present a certificate of the authority if auth requires it.
//
// There are no session tickets: a session that is resumed would skip the check of a certificate that may have expired since.
func (s *Source) Server(auth tls.ClientAuthType) *tls.Config {
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		m := s.current.Load()
		return &tls.Config{MinVersion: tls.VersionTLS12, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true, Certificates: []tls.Certificate{m.pair}, ClientAuth: auth, ClientCAs: m.trusted,
			VerifyConnection: func(state tls.ConnectionState) error { return m.refuse(state.PeerCertificates) }}, nil
	}}
}
