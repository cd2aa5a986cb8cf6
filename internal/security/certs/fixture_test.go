package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"log/slog"
	"math/big"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// issued is a certificate of an authority other than this package's, with its key.
type issued struct {
	*x509.Certificate
	key *ecdsa.PrivateKey
}

type option func(*x509.Certificate)

func asAuthority(c *x509.Certificate) {
	c.IsCA, c.KeyUsage, c.ExtKeyUsage, c.NotAfter = true, x509.KeyUsageCertSign|x509.KeyUsageCRLSign, nil, now.AddDate(5, 0, 0)
}

func ofNode(id int32) option { return func(c *x509.Certificate) { c.URIs = []*url.URL{nodeURI(id)} } }

func validFor(days int) option {
	return func(c *x509.Certificate) { c.NotAfter = now.AddDate(0, 0, days) }
}

func onlyFor(usage x509.ExtKeyUsage) option {
	return func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{usage} }
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// sign returns a certificate for servers and clients. Without an issuer it signs itself.
func sign(t *testing.T, by *issued, name string, options ...option) *issued {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	return signKey(t, by, key, name, options...)
}

func signKey(t *testing.T, by *issued, key *ecdsa.PrivateKey, name string, options ...option) *issued {
	t.Helper()
	c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(0, 0, 90), BasicConstraintsValid: true,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
	for _, o := range options {
		o(c)
	}
	if by == nil {
		by = &issued{c, key}
	}
	der, err := x509.CreateCertificate(rand.Reader, c, by.Certificate, &key.PublicKey, by.key)
	check(t, err)
	c, err = x509.ParseCertificate(der)
	check(t, err)
	return &issued{c, key}
}

func pemOf(all ...*issued) (text string) {
	for _, c := range all {
		text += string(pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: c.Raw}))
	}
	return text
}

func (c *issued) keyPEM(t *testing.T) string {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(c.key)
	check(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

// revokes returns the authority's revocation list.
func (c *issued) revokes(t *testing.T, all ...*issued) string {
	t.Helper()
	l := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: now, NextUpdate: now.Add(time.Hour)}
	for _, each := range all {
		l.RevokedCertificateEntries = append(l.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: each.SerialNumber, RevocationTime: now})
	}
	der, err := x509.CreateRevocationList(rand.Reader, l, c.Certificate, c.key)
	check(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: listBlock, Bytes: der}))
}

// site is the directory of a node's files, and the Source that reads them.
type site struct {
	*Source
	t     *testing.T
	dir   string
	files Files
}

// newSite writes ca.crt, node.crt and node.key of a node in a cluster.
func newSite(t *testing.T, id int32, authorities string, chain ...*issued) *site {
	t.Helper()
	s := &site{t: t, dir: t.TempDir()}
	s.files = filesOf(s.dir, "node")
	s.files.Node, s.files.InCluster = id, true
	s.write("ca.crt", authorities)
	s.writePair("node", chain...)
	return s
}

func (s *site) write(name, text string) string {
	s.t.Helper()
	path := filepath.Join(s.dir, name)
	check(s.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (s *site) writePair(name string, chain ...*issued) (cert, key string) {
	s.t.Helper()
	return s.write(name+".crt", pemOf(chain...)), s.write(name+".key", chain[0].keyPEM(s.t))
}

func (s *site) open() *site {
	s.t.Helper()
	var err error
	s.Source, err = Open(s.files, slog.New(slog.DiscardHandler))
	check(s.t, err)
	return s
}

// reports reloads the files, and checks that each problem begins with "KIND: " and contains the rest of one of want.
func (s *site) reports(want ...string) {
	s.t.Helper()
	s.reload(now)
	got := s.State().Problems
	if len(got) != len(want) {
		s.t.Fatalf("problems %q, want %q", got, want)
	}
	for i, p := range got {
		if kind, text, _ := strings.Cut(want[i], ": "); p.Kind != kind || !strings.Contains(p.Text, text) {
			s.t.Errorf("problem %q, want %q", p, want[i])
		}
	}
}

// listen returns a port that is closed when the test ends.
func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// client connects to the listener for clients, and sends exactly these certificates. It returns the client as the node knows it, and the
// node's certificate.
func (s *site) client(chain ...*issued) (*Peer, *x509.Certificate, error) {
	s.t.Helper()
	own := &tls.Certificate{PrivateKey: chain[0].key}
	for _, c := range chain {
		own.Certificate = append(own.Certificate, c.Raw)
	}
	l := listen(s.t)
	far, err := net.Dial("tcp", l.Addr().String())
	check(s.t, err)
	defer func() { _ = far.Close() }()
	near, err := l.Accept()
	check(s.t, err)
	defer func() { _ = near.Close() }()
	seen := make(chan *x509.Certificate, 1)
	go func() {
		c := tls.Client(far, &tls.Config{InsecureSkipVerify: true, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own, nil }})
		if c.Handshake() == nil {
			seen <- c.ConnectionState().PeerCertificates[0]
		}
		close(seen)
	}()
	server := tls.Server(near, s.Server(tls.RequireAndVerifyClientCert))
	if err := server.Handshake(); err != nil {
		return nil, nil, err
	}
	return ClientOf(server.ConnectionState()), <-seen, nil
}

func (s *site) admits(chain ...*issued) bool {
	s.t.Helper()
	_, _, err := s.client(chain...)
	return err == nil
}

// connect lets one node dial another and send a byte. It returns the two ends, and the error of each.
func connect(t *testing.T, from, to *site) (dialed, accepted net.Conn, dialErr, acceptErr error) {
	t.Helper()
	l := listen(t)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if dialed, dialErr = from.Nodes(false).Dial(t.Context(), l.Addr().String()); dialErr == nil {
			t.Cleanup(func() { _ = dialed.Close() })
			_, dialErr = dialed.Write([]byte("x"))
		}
	}()
	accepted, err := to.Nodes(false).Listen(l).Accept()
	check(t, err)
	t.Cleanup(func() { _ = accepted.Close() })
	_, acceptErr = accepted.Read(make([]byte, 1))
	<-done
	return dialed, accepted, dialErr, acceptErr
}
