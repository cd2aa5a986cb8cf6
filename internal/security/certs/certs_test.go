package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var now = time.Now()

// newDir returns a directory with an authority and the certificate of node 1.
func newDir(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "certs")
	if _, err := CreateAuthority(dir, now); err != nil {
		t.Fatal(err)
	}
	makeNode(t, dir, 1, 10)
	return dir
}

func makeNode(t *testing.T, dir string, id int32, days int) {
	t.Helper()
	if _, err := CreateNode(dir, id, []string{"127.0.0.1", "broker.example.com"}, days, now); err != nil {
		t.Fatal(err)
	}
}

func filesOf(dir, name string) Files {
	return Files{CA: filepath.Join(dir, "ca.crt"), Cert: filepath.Join(dir, name+".crt"), Key: filepath.Join(dir, name+".key")}
}

func leaf(t *testing.T, dir, name string) *x509.Certificate {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key"))
	if err != nil {
		t.Fatal(err)
	}
	return pair.Leaf
}

func TestCreate(t *testing.T) {
	dir := newDir(t)
	if _, err := CreateClient(dir, "anna", 10, now); err != nil {
		t.Fatal(err)
	}
	if id, ok := NodeID(leaf(t, dir, "node1")); !ok || id != 1 {
		t.Errorf("certificate of node 1 is of node %d, %t", id, ok)
	}
	if _, ok := NodeID(leaf(t, dir, "anna")); ok {
		t.Error("the certificate of a client is that of a node")
	}
	if err := leaf(t, dir, "node1").VerifyHostname("broker.example.com"); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"ca", "node1", "anna"} {
		if info, err := os.Stat(filepath.Join(dir, name+".key")); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s.key: %v, %v", name, info.Mode(), err)
		}
	}
	if _, err := CreateAuthority(dir, now); !errors.Is(err, ErrExists) {
		t.Errorf("second authority: %v", err)
	}
	if _, err := CreateNode(dir, 2, nil, 4000, now); err == nil {
		t.Error("a certificate outlives its authority")
	}
}

// The names are those that Java's X500Principal.getName returns for these subjects.
func TestSubject(t *testing.T) {
	for der, want := range map[string]string{
		"300f310d300b06035504031304616e6e61": "CN=anna",
		"3059310b3009060355040613024348310b3009060355040813024245310d300b060355040713044265726e3110300e060355040a13074578616d706c65310d300b060355040b130444617461310d300b06035504031304616e6e61": "CN=anna,OU=Data,O=Example,L=Bern,ST=BE,C=CH",
		"3031310a3008060355040a130158310d300b06035504031304616e6e613114301206092a864886f70d01090116056140622e63":                                                                                 "1.2.840.113549.1.9.1=#16056140622e63,CN=anna,O=X",
		"304231133011060a0992268993f22c6401191603636f6d31173015060a0992268993f22c64011916076578616d706c6531123010060a0992268993f22c64010113027531":                                               "UID=u1,DC=example,DC=com",
		"301d310a30080603550403130178310f300d060355040913064d61696e2031":                                                                                                                         "STREET=Main 1,CN=x",
		"3029310f300d060355040a1306206c6561642031163008060355040b130163300a06035504031303612c62":                                                                                                 `OU=c+CN=a\,b,O=\ lead\ `,
		"30133111300f06035504030c08237822715c3c3e3b":                                                                                                                                             `CN=\#x\"q\\\<\>\;`,
		"30123110300e06035504030c07612361203d2063":                                                                                                                                               `CN=a\#a \= c`,
		"301d310c300a060355040a0c035f785f310d300b0603550403130461202062":                                                                                                                         "CN=a  b,O=_x_",
	} {
		raw, err := hex.DecodeString(der)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := Subjects(&x509.Certificate{RawSubject: raw}); len(got) != 1 || got[0] != want || err != nil {
			t.Errorf("got %s, want %s; %v", got, want, err)
		}
	}
}

// A new certificate is used without a restart. A broken or foreign one is refused, logged once, and changes nothing.
func TestReload(t *testing.T) {
	dir := newDir(t)
	var log bytes.Buffer
	s, err := Open(filesOf(dir, "node1"), slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	first := s.current.Load().nodes
	s.reload(now)
	if s.current.Load().nodes != first {
		t.Error("unchanged files were loaded again")
	}
	makeNode(t, dir, 1, 100)
	s.reload(now)
	second := s.current.Load().nodes
	if second == first || !s.Certificate().NotAfter.Equal(leaf(t, dir, "node1").NotAfter) {
		t.Errorf("the new certificate is not used: it expires at %v", s.Certificate().NotAfter)
	}
	other := newDir(t)
	for _, f := range []string{"node1.crt", "node1.key"} {
		b, err := os.ReadFile(filepath.Join(other, f))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, f), b, 0o600); err != nil {
			t.Fatal(err)
		}
		for range 3 { // first the certificate alone, then a pair of another authority
			s.reload(now)
		}
	}
	if s.current.Load().nodes != second {
		t.Error("a broken certificate replaced the previous one")
	}
	if n := strings.Count(log.String(), "cannot load new certificate"); n != 2 {
		t.Errorf("two problems were logged %d times:\n%s", n, log.String())
	}
}

func TestExpiryIsAnnounced(t *testing.T) {
	dir := newDir(t)
	var log bytes.Buffer
	s, err := Open(filesOf(dir, "node1"), slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	if s.reload(now.AddDate(0, 0, 7)); log.Len() > 0 { // more than a quarter of the lifetime is left
		t.Errorf("logged too early:\n%s", log.String())
	}
	for range 3 {
		s.reload(now.AddDate(0, 0, 8))
	}
	s.reload(now.AddDate(0, 0, 8).Add(25 * time.Hour))
	if n := strings.Count(log.String(), "certificate expires soon"); n != 2 {
		t.Errorf("logged %d times in two days:\n%s", n, log.String())
	}
}

func TestOpenRefuses(t *testing.T) {
	dir := newDir(t)
	f := filesOf(dir, "node1")
	if err := os.Chmod(f.Key, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(f, nil); !errors.Is(err, ErrReadable) {
		t.Errorf("key that everybody can read: %v", err)
	}
	f.AnyMode = true
	if _, err := Open(f, nil); err != nil {
		t.Errorf("the same, allowed: %v", err)
	}
	if _, err := loadPair(f.Cert, f.Key, true, nil, now.AddDate(0, 0, 11)); err == nil || !strings.Contains(err.Error(), "expired") {
		t.Errorf("expired certificate: %v", err)
	}
}

// shake connects two ends of a TCP connection between nodes.
func shake(t *testing.T, server *tls.Config, client *tls.Config) (*tls.Conn, error) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	go func() {
		c, err := l.Accept()
		if err == nil {
			_, _ = tls.Server(c, server).Write([]byte("x"))
		}
	}()
	nc, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	c := tls.Client(nc, client)
	_, err = c.Read(make([]byte, 1))
	return c, err
}

// During a change of the authority, the file contains the old one and the new one.
func TestTwoAuthorities(t *testing.T) {
	dir, next := newDir(t), newDir(t)
	s, err := Open(filesOf(dir, "node1"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	old, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	added, err := os.ReadFile(filepath.Join(next, "ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	client, err := tls.LoadX509KeyPair(filepath.Join(next, "node1.crt"), filepath.Join(next, "node1.key"))
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1",
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &client, nil }}
	config.RootCAs.AppendCertsFromPEM(old)
	server := s.Server(tls.RequireAndVerifyClientCert)
	if _, err := shake(t, server, config); err == nil {
		t.Error("a client of another authority was accepted")
	}
	if err := os.WriteFile(filepath.Join(dir, "ca.crt"), append(old, added...), 0o644); err != nil {
		t.Fatal(err)
	}
	s.reload(now)
	if _, err := shake(t, server, config); err != nil {
		t.Errorf("a client of the new authority: %v", err)
	}
}

// Revoked certificates, also renewed ones, are refused, and connections between nodes end. A list of another authority changes nothing.
func TestRevoke(t *testing.T) {
	dir := newDir(t)
	makeNode(t, dir, 2, 10)
	var log bytes.Buffer
	s, err := Open(filesOf(dir, "node1"), slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	other, err := Open(filesOf(dir, "node2"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	nodes := s.Nodes(false).Listen(l)
	connect := func() (near, far net.Conn, err error) { // err is that of the first message
		dialed := make(chan net.Conn, 1)
		go func() {
			c, err := other.Nodes(false).Dial(t.Context(), l.Addr().String())
			if err == nil {
				_, _ = c.Write([]byte("x")) // the reader finds the error
			}
			dialed <- c
		}()
		if near, err = nodes.Accept(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = near.Close() })
		_, err = near.Read(make([]byte, 1))
		return near, <-dialed, err
	}
	near, far, err := connect()
	if err != nil {
		t.Fatal(err)
	}
	old := leaf(t, dir, "node2")
	makeNode(t, dir, 2, 20)
	if _, err := CreateClient(dir, "node2-b", 10, now); err != nil {
		t.Fatal(err)
	}
	if _, err := CreateClient(dir, "node2-b", 10, now); err != nil {
		t.Fatal(err)
	}
	if _, n, err := Revoke(dir, "node2", now); n != 2 || err != nil {
		t.Fatalf("revoked %d certificates: %v", n, err)
	}
	if _, n, err := Revoke(dir, "node2", now); n != 2 || err != nil {
		t.Fatalf("revoked %d certificates again: %v", n, err)
	}
	if _, _, err := Revoke(dir, "carl", now); !errors.Is(err, ErrNoCertificate) {
		t.Errorf("revoke an unknown name: %v", err)
	}
	s.reload(now)
	revoked := func(c *x509.Certificate) bool {
		return errors.Is(s.CheckClient(&Peer{sent: []*x509.Certificate{c}, usage: x509.ExtKeyUsageClientAuth}), ErrRevoked)
	}
	if !revoked(old) || !revoked(leaf(t, dir, "node2")) || revoked(leaf(t, dir, "node1")) || revoked(leaf(t, dir, "node2-b")) {
		t.Error("the wrong certificates are revoked")
	}
	if _, err := far.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	if _, err := near.Read(make([]byte, 1)); !errors.Is(err, ErrRevoked) {
		t.Errorf("an open connection: %v", err)
	}
	if _, _, err := connect(); !errors.Is(err, ErrRevoked) {
		t.Errorf("a new connection: %v", err)
	}
	makeNode(t, dir, 2, 10)
	if s.reload(now); revoked(leaf(t, dir, "node2")) {
		t.Error("the next certificate is revoked too")
	}
	foreign := newDir(t)
	if _, _, err := Revoke(foreign, "node1", now); err != nil {
		t.Fatal(err)
	}
	list, err := os.ReadFile(filepath.Join(foreign, "ca.crl"))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "ca.crl"), list, 0o600); err != nil {
		t.Fatal(err)
	}
	s.reload(now)
	if err := os.Remove(filepath.Join(dir, "ca.crl")); err != nil {
		t.Fatal(err)
	}
	s.reload(now)
	if !revoked(old) || strings.Count(log.String(), "no longer has a list") != 1 {
		t.Errorf("a foreign list or none replaced the previous one:\n%s", log.String())
	}
}
