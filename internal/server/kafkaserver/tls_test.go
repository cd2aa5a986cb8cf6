package kafkaserver

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// authority is a directory with the certificates of node 1 and of the client anna.
type authority struct {
	t   *testing.T
	dir string
}

func newAuthority(t *testing.T) authority {
	t.Helper()
	a := authority{t, t.TempDir()}
	if _, err := certs.CreateAuthority(a.dir, time.Now()); err != nil {
		t.Fatal(err)
	}
	if _, err := certs.CreateNode(a.dir, 1, []string{"127.0.0.1"}, 10, time.Now()); err != nil {
		t.Fatal(err)
	}
	if _, err := certs.CreateClient(a.dir, "anna", 10, time.Now()); err != nil {
		t.Fatal(err)
	}
	return a
}

func (a authority) server(auth tls.ClientAuthType) *tls.Config {
	a.t.Helper()
	s, err := certs.Open(certs.Files{CA: filepath.Join(a.dir, "ca.crt"), Cert: filepath.Join(a.dir, "node1.crt"), Key: filepath.Join(a.dir, "node1.key")}, nil)
	if err != nil {
		a.t.Fatal(err)
	}
	return s.Server(auth)
}

// client returns the configuration of a client that trusts the authority. name is that of its certificate, or "" for none.
func (a authority) client(name string) *tls.Config {
	a.t.Helper()
	pem, err := os.ReadFile(filepath.Join(a.dir, "ca.crt"))
	if err != nil {
		a.t.Fatal(err)
	}
	c := &tls.Config{RootCAs: x509.NewCertPool()}
	c.RootCAs.AppendCertsFromPEM(pem)
	if name != "" {
		pair, err := tls.LoadX509KeyPair(filepath.Join(a.dir, name+".crt"), filepath.Join(a.dir, name+".key"))
		if err != nil {
			a.t.Fatal(err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c
}

// listenTLS adds a listener with TLS to the server and returns its address.
func (s *stack) listenTLS(t *testing.T, config *tls.Config) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	go func() { _ = s.accept(&Listener{Name: metadata.ListenerKafka, Net: ln, TLS: config}) }() // ends when ln is closed
	return ln.Addr().String()
}

// The server serves small and streamed responses, pipelined requests, and a client that reads late over TLS.
func TestTLS(t *testing.T) {
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		t.Run(tls.VersionName(version), func(t *testing.T) {
			s, a := newStack(t, Limits{}), newAuthority(t)
			s.topic(t, "t", 1)
			config := a.client("")
			config.MaxVersion = version
			nc, err := tls.Dial("tcp", s.listenTLS(t, a.server(tls.NoClientCert)), config)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = nc.Close() }()
			exchange(t, s, &client{t: t, c: nc})
		})
	}
}

func exchange(t *testing.T, s *stack, c *client) {
	c.ask(3, apiVersionsRequest())
	const batches, size = 8, 900_000
	for range batches { // larger than the read buffer and than a TLS record
		c.ask(9, produceRequest("t", -1, map[int32][]byte{0: records(1, size)}))
	}
	if end := s.replica("t", 0).Log().End(); end != batches {
		t.Fatalf("log ends at %d after %d batches", end, batches)
	}
	fetch := fetchRequest("t", 0, map[int32]int64{0: 0})
	frames := append(c.frame(12, fetch), c.frame(12, fetch)...)
	c.send(append(frames, c.frame(3, apiVersionsRequest())...))
	poll.True(t, hangGuard, "a blocked response", func() bool { return s.blockedResponses() != 0 }) // the client does not read yet
	for i := range 2 {
		if b, err := c.read(hangGuard); err != nil || len(b) < batches*size {
			t.Fatalf("fetch %d: %d bytes, %v", i, len(b), err)
		}
	}
	if b, err := c.read(hangGuard); err != nil || len(b) < 100 {
		t.Fatalf("last response: %d bytes, %v", len(b), err)
	}
}

// blockedResponses returns how many connections wait for a client that does not read.
func (s *stack) blockedResponses() (n int) {
	for _, c := range s.connections(nil) {
		if c.out.blocked.Load() != 0 {
			n++
		}
	}
	return n
}

// A listener that requires certificates refuses clients without one, and one of another authority. The client learns the reason.
func TestClientCertificates(t *testing.T) {
	s, a, other := newStack(t, Limits{}), newAuthority(t), newAuthority(t)
	addr := s.listenTLS(t, a.server(tls.RequireAndVerifyClientCert))
	ask := func(config *tls.Config) error {
		nc, err := tls.Dial("tcp", addr, config)
		if err != nil {
			return err
		}
		defer func() { _ = nc.Close() }()
		c := &client{t: t, c: nc}
		if _, err := nc.Write(c.frame(3, apiVersionsRequest())); err != nil {
			return err
		}
		_, err = c.read(hangGuard)
		return err
	}
	if err := ask(a.client("anna")); err != nil {
		t.Errorf("with a certificate: %v", err)
	}
	foreign := a.client("")
	foreign.Certificates = other.client("anna").Certificates
	foreign.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &foreign.Certificates[0], nil }
	for want, config := range map[string]*tls.Config{"certificate required": a.client(""), "unknown certificate authority": foreign} {
		if err := ask(config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %s", err, want)
		}
	}
}

// The subject of a client's certificate is the author of its changes.
func TestCertificateIsAuthor(t *testing.T) {
	s, a := newStack(t, Limits{}), newAuthority(t)
	nc, err := tls.Dial("tcp", s.listenTLS(t, a.server(tls.RequireAndVerifyClientCert)), a.client("anna"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	c := &client{t: t, c: nc}
	c.ask(3, apiVersionsRequest())
	for _, conn := range s.connections(nil) {
		r := request{conn: conn}
		if got := authorOf(&r, "").Principal; got != "User:CN=anna" {
			t.Errorf("author %s", got)
		}
	}
}

// The rules for principals give clients their names, and refuse those to which none applies.
func TestPrincipalRules(t *testing.T) {
	s, a := newStack(t, Limits{}), newAuthority(t)
	var err error
	if s.names, err = config.ParsePrincipalRules("RULE:^CN=a(.*)$/$1/U"); err != nil {
		t.Fatal(err)
	}
	if _, err := certs.CreateClient(a.dir, "ben", 10, time.Now()); err != nil {
		t.Fatal(err)
	}
	address := s.listenTLS(t, a.server(tls.RequireAndVerifyClientCert))
	// ben comes last: the server may still list his connection after it has closed it.
	for _, user := range [][2]string{{"anna", "User:NNA"}, {"ben", ""}} {
		name, want := user[0], user[1]
		nc, err := tls.Dial("tcp", address, a.client(name))
		if err != nil {
			t.Fatal(err)
		}
		c := &client{t: t, c: nc}
		c.send(c.frame(3, apiVersionsRequest()))
		if _, err := c.read(hangGuard); (err == nil) != (want != "") {
			t.Errorf("%s: %v", name, err)
		}
		for _, conn := range s.connections(nil) {
			if got := conn.principal(); want != "" && got != want {
				t.Errorf("%s is %s", name, got)
			}
		}
		_ = nc.Close()
	}
}

// Clients that use TLS on a listener without it, or the reverse, are disconnected at once.
func TestWrongProtocol(t *testing.T) {
	s, a := newStack(t, Limits{}), newAuthority(t)
	nc, err := net.Dial("tcp", s.listenTLS(t, a.server(tls.NoClientCert)))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	c := &client{t: t, c: nc}
	c.send(c.frame(3, apiVersionsRequest()))
	if err := nc.SetReadDeadline(time.Now().Add(hangGuard)); err != nil {
		t.Fatal(err)
	}
	if b, err := io.ReadAll(nc); errors.Is(err, os.ErrDeadlineExceeded) || len(b) == 0 || b[0] != 21 { // an alert
		t.Errorf("plain client got %x, %v", b, err)
	}
	if _, err := s.frameSize([]byte{22, 3, 1, 2, 0, 1}); !errors.Is(err, errTLSOnPlain) {
		t.Errorf("the first bytes of TLS: %v", err)
	}
	if _, err := tls.DialWithDialer(&net.Dialer{Timeout: hangGuard}, "tcp", s.addr, a.client("")); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("TLS client on a plain listener: %v", err)
	}
}

// Health checks that connect and disconnect leave no trace in the log.
func TestProbeOfTLS(t *testing.T) {
	s, a := newStack(t, Limits{}), newAuthority(t)
	nc, err := net.Dial("tcp", s.listenTLS(t, a.server(tls.NoClientCert)))
	if err != nil {
		t.Fatal(err)
	}
	poll.True(t, hangGuard, "the connection", func() bool { return s.stats.accepted.Load() != 0 })
	if err := nc.Close(); err != nil {
		t.Fatal(err)
	}
	poll.True(t, hangGuard, "the end of the connection", func() bool { return len(s.connections(nil)) <= 0 })
	time.Sleep(10 * time.Millisecond) // the log follows
	if s.refusals.last.Load() != 0 {
		t.Error("a probe was logged as a refused client")
	}
}

// Clients get the addresses of the listener that they use, and no leaders that it does not reach.
func TestAddressesOfTheListener(t *testing.T) {
	s, a := newStack(t, Limits{}), newAuthority(t)
	s.topic(t, "t", 1)
	im := s.image()
	b := im.Broker(1)
	register := func(endpoints ...metadata.Endpoint) {
		t.Helper()
		if _, err := s.deps.Meta.Propose(t.Context(), func(im *metadata.Image) ([]metadata.Event, error) {
			return []metadata.Event{&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: im.Offset() + 1, Incarnation: b.Incarnation, DiskID: b.DiskID, Endpoints: endpoints}}, nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	register(append(b.ClientEndpoints(), metadata.Endpoint{Listener: "SSL", Host: "outside.example.com", Port: 9093})...)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	go func() { _ = s.accept(&Listener{Name: "SSL", Net: ln, TLS: a.server(tls.NoClientCert)}) }() // ends when ln is closed
	nc, err := tls.Dial("tcp", ln.Addr().String(), a.client(""))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	c := &client{t: t, c: nc}
	m := c.ask(9, kmsg.NewPtrMetadataRequest()).(*kmsg.MetadataResponse)
	if len(m.Brokers) != 1 || m.Brokers[0].Host != "outside.example.com" || m.Brokers[0].Port != 9093 {
		t.Errorf("brokers over TLS: %+v", m.Brokers)
	}
	plain := s.dial(t).ask(9, kmsg.NewPtrMetadataRequest()).(*kmsg.MetadataResponse)
	if len(plain.Brokers) != 1 || plain.Brokers[0].Host != "127.0.0.1" {
		t.Errorf("brokers of the plain listener: %+v", plain.Brokers)
	}
}
