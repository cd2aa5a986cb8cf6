package kafkaserver

import (
	"crypto/pbkdf2"
	"crypto/sha512"
	"crypto/tls"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// listenSASL adds a listener with SASL to the server, encrypted if config is not nil, and returns its address.
func (s *stack) listenSASL(t *testing.T, config *tls.Config) string {
	t.Helper()
	ln, err := listen(t)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	go func() { _ = s.accept(&Listener{Name: metadata.ListenerKafka, Net: ln, TLS: config, SASL: true}) }() // ends when ln is closed
	return ln.Addr().String()
}

func dialTo(t *testing.T, address string, config *tls.Config) *client {
	t.Helper()
	nc, err := connect(t, address)
	if err != nil {
		t.Fatal(err)
	}
	if config != nil {
		config.ServerName = "127.0.0.1"
		nc = tls.Client(nc, config)
	}
	t.Cleanup(func() { _ = nc.Close() })
	return &client{t: t, c: nc}
}

// setPassword creates a user or changes its password, with a client's own request.
func (s *stack) setPassword(t *testing.T, user, password string) {
	t.Helper()
	if err := s.deps.Controller.FinalizeVersion(t.Context(), metadata.LatestVersion, false); err != nil {
		t.Fatal(err)
	}
	salted, err := pbkdf2.Key(sha512.New, password, []byte("salt"), 4096, sha512.Size)
	if err != nil {
		t.Fatal(err)
	}
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	req.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: user, Mechanism: 2, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: salted}}
	if r := s.dial(t).ask(0, req).(*kmsg.AlterUserSCRAMCredentialsResponse); len(r.Results) != 1 || r.Results[0].ErrorCode != 0 || r.Results[0].User != user {
		t.Fatalf("create user: %+v", r)
	}
}

func handshake(mechanism string) *kmsg.SASLHandshakeRequest {
	req := kmsg.NewPtrSASLHandshakeRequest()
	req.Mechanism = mechanism
	return req
}

func message(text string) *kmsg.SASLAuthenticateRequest {
	req := kmsg.NewPtrSASLAuthenticateRequest()
	req.SASLAuthBytes = []byte(text)
	return req
}

// Before a client has authenticated, it can do nothing else, and not send much.
func TestBeforeLogin(t *testing.T) { virtual(t, testBeforeLogin) }

func testBeforeLogin(t *testing.T) {
	s := newStack(t, Limits{})
	addr := s.listenSASL(t, nil)
	for name, first := range map[string]func(c *client){
		"metadata":  func(c *client) { c.send(c.frame(9, kmsg.NewPtrMetadataRequest())) },
		"own keys":  func(c *client) { c.introduce("chronikctl"); c.send(c.frame(0, kmsg.NewPtrListGroupsRequest())) },
		"too large": func(c *client) { c.send([]byte{0, 1, 0, 0, 0, 36, 0, 2}) },
		"too large without headers": func(c *client) {
			c.ask(0, handshake(metadata.ScramSHA256))
			c.send([]byte{0, 1, 0, 0, 0, 36, 0, 2})
		},
	} {
		t.Log(name)
		c := dialTo(t, addr, nil)
		first(c)
		c.closed(5 * time.Second)
	}
	c := dialTo(t, addr, nil)
	if r := c.ask(1, handshake("PLAIN")).(*kmsg.SASLHandshakeResponse); r.ErrorCode != kerr.UnsupportedSaslMechanism.Code || len(r.SupportedMechanisms) != 2 {
		t.Errorf("PLAIN without encryption: %+v", r)
	}
	if r := c.ask(2, message("x")).(*kmsg.SASLAuthenticateResponse); r.ErrorCode != kerr.IllegalSaslState.Code {
		t.Errorf("without a handshake: %+v", r)
	}
	c.closed(5 * time.Second)
	if r := s.dial(t).ask(1, handshake("PLAIN")).(*kmsg.SASLHandshakeResponse); r.ErrorCode != kerr.IllegalSaslState.Code {
		t.Errorf("on a listener without SASL: %+v", r)
	}
}

// Failures are answered late, and do not tell whether the user exists. The connection is closed.
func TestRefusedLogin(t *testing.T) { virtual(t, testRefusedLogin) }

func testRefusedLogin(t *testing.T) {
	const delay = 150 * time.Millisecond
	s, a := newStack(t, Limits{LoginFailureDelay: delay}), newAuthority(t)
	s.setPassword(t, "anna", "x")
	addr := s.listenSASL(t, a.server(tls.NoClientCert))
	texts := map[string]bool{}
	for _, user := range []string{"anna", "ben"} {
		c := dialTo(t, addr, a.client(""))
		c.ask(1, handshake("PLAIN"))
		began := time.Now()
		r := c.ask(2, message("\x00"+user+"\x00wrong")).(*kmsg.SASLAuthenticateResponse)
		if r.ErrorCode != kerr.SaslAuthenticationFailed.Code || r.ErrorMessage == nil {
			t.Fatalf("%s: %+v", user, r)
		}
		if took := time.Since(began); took < delay {
			t.Errorf("%s was refused after %v", user, took)
		}
		texts[*r.ErrorMessage] = true
		c.closed(5 * time.Second)
	}
	if len(texts) != 1 {
		t.Errorf("different answers: %v", texts)
	}
	poll.True(t, hangGuard, "no pending connections", func() bool { // connections that have ended do not count
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.pending.byHost) == 0
	})
}

// login authenticates a client with PLAIN.
func (c *client) login(user, password string) *kmsg.SASLAuthenticateResponse {
	c.t.Helper()
	if r := c.ask(1, handshake("PLAIN")).(*kmsg.SASLHandshakeResponse); r.ErrorCode != 0 {
		c.t.Fatalf("%+v", r)
	}
	return c.ask(2, message("\x00"+user+"\x00"+password)).(*kmsg.SASLAuthenticateResponse)
}

// Connections end when their user is deleted or gets a new password, and only those.
func TestConnectionsOfChangedUsersEnd(t *testing.T) { virtual(t, testConnectionsOfChangedUsersEnd) }

func testConnectionsOfChangedUsersEnd(t *testing.T) {
	s, a := newStack(t, Limits{}), newAuthority(t)
	addr := s.listenSASL(t, a.server(tls.NoClientCert))
	conns := map[string]*client{}
	for _, user := range []string{"anna", "ben"} {
		s.setPassword(t, user, "1")
		conns[user] = dialTo(t, addr, a.client(""))
		if r := conns[user].login(user, "1"); r.ErrorCode != 0 {
			t.Fatalf("%+v", r)
		}
		conns[user].ask(9, kmsg.NewPtrMetadataRequest())
	}
	s.setPassword(t, "anna", "2")
	conns["anna"].closed(5 * time.Second)
	conns["ben"].ask(9, kmsg.NewPtrMetadataRequest())
	if _, err := s.deps.Controller.AlterCredentials(t.Context(), []controller.CredentialChange{{User: "ben", Mechanism: metadata.ScramSHA512}}); err != nil {
		t.Fatal(err)
	}
	conns["ben"].closed(5 * time.Second)
}

// A client has to authenticate again before its session ends, as the same user. The author of its changes is the user.
func TestSession(t *testing.T) { virtual(t, testSession) }

func testSession(t *testing.T) {
	const life = 2 * time.Second
	s, a := newStack(t, Limits{SessionLifetime: life}), newAuthority(t)
	addr := s.listenSASL(t, a.server(tls.NoClientCert))
	s.setPassword(t, "anna", "1")
	s.setPassword(t, "ben", "1")
	c, other := dialTo(t, addr, a.client("")), dialTo(t, addr, a.client(""))
	if r := c.login("anna", "1"); r.ErrorCode != 0 || r.SessionLifetimeMillis <= life.Milliseconds()/2 || r.SessionLifetimeMillis > life.Milliseconds() {
		t.Fatalf("%+v", r)
	}
	if r := other.login("ben", "1"); r.ErrorCode != 0 {
		t.Fatalf("%+v", r)
	}
	if r := other.login("anna", "1"); r.ErrorCode != kerr.SaslAuthenticationFailed.Code {
		t.Errorf("ben becomes anna: %+v", r)
	}
	other.closed(5 * time.Second)
	for range 3 {
		time.Sleep(life / 2)
		if r := c.login("anna", "1"); r.ErrorCode != 0 {
			t.Fatalf("%+v", r)
		}
		c.ask(9, kmsg.NewPtrMetadataRequest())
	}
	for _, conn := range s.connections(nil) {
		if by := authorOf(&request{conn: conn}, "").Principal; conn.login != nil && by != "User:anna" {
			t.Errorf("author %s", by)
		}
	}
	time.Sleep(life + 2*clockPeriod)
	c.send(c.frame(9, kmsg.NewPtrMetadataRequest()))
	c.closed(5 * time.Second)
}

// Old clients send the messages of the mechanism without headers after version 0 of the handshake.
func TestLoginWithoutHeaders(t *testing.T) { virtual(t, testLoginWithoutHeaders) }

func testLoginWithoutHeaders(t *testing.T) {
	s, a := newStack(t, Limits{}), newAuthority(t)
	addr := s.listenSASL(t, a.server(tls.NoClientCert))
	s.setPassword(t, "a", "1")
	raw := func(password string) *client {
		c := dialTo(t, addr, a.client(""))
		c.ask(0, handshake("PLAIN"))
		c.send(finishFrame([]byte("\x00\x00\x00\x00\x00a\x00" + password)))
		return c
	}
	c := raw("1")
	if b, err := c.read(5 * time.Second); err != nil || len(b) != 0 {
		t.Fatalf("answer %x, %v", b, err)
	}
	c.ask(9, kmsg.NewPtrMetadataRequest())
	raw("2").closed(5 * time.Second)
}

func TestUserCredentialRequests(t *testing.T) {
	s := newStack(t, Limits{})
	s.setPassword(t, "anna", "1")
	s.setPassword(t, "ben", "1")
	c := s.dial(t)
	describe := func(names ...string) string {
		req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
		for _, n := range names {
			req.Users = append(req.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: n})
		}
		var all []string
		for _, r := range c.ask(0, req).(*kmsg.DescribeUserSCRAMCredentialsResponse).Results {
			text := r.User
			if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
				text += "=" + err.(*kerr.Error).Message
			}
			for _, i := range r.CredentialInfos {
				text += "=" + scramMechanisms[i.Mechanism]
			}
			all = append(all, text)
		}
		return strings.Join(all, " ")
	}
	if got := describe(); got != "anna=SCRAM-SHA-512 ben=SCRAM-SHA-512" {
		t.Errorf("all users: %s", got)
	}
	if got := describe("ben", "carl", "anna", "anna"); got != "ben=SCRAM-SHA-512 carl=RESOURCE_NOT_FOUND anna=DUPLICATE_RESOURCE" {
		t.Errorf("named users: %s", got)
	}
	type deletion = kmsg.AlterUserSCRAMCredentialsRequestDeletion
	type upsertion = kmsg.AlterUserSCRAMCredentialsRequestUpsertion
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	req.Deletions = []deletion{{Name: "anna", Mechanism: 2}, {Name: "carl", Mechanism: 1}, {Name: "", Mechanism: 1}, {Name: "dora", Mechanism: 7}}
	req.Upsertions = []upsertion{{Name: "weak", Mechanism: 1, Iterations: 1, Salt: []byte("s")}, {Name: "ben", Mechanism: 1, Iterations: 4096, Salt: []byte("s")},
		{Name: "ben", Mechanism: 1, Iterations: 4096, Salt: []byte("s")}}
	want := map[string]*kerr.Error{"anna": nil, "carl": kerr.ResourceNotFound, "": kerr.UnacceptableCredential, "dora": kerr.UnsupportedSaslMechanism,
		"weak": kerr.UnacceptableCredential, "ben": kerr.DuplicateResource}
	results := c.ask(0, req).(*kmsg.AlterUserSCRAMCredentialsResponse).Results
	for _, r := range results {
		if e := want[r.User]; e == nil && r.ErrorCode != 0 || e != nil && r.ErrorCode != e.Code {
			t.Errorf("%q: %d, want %v", r.User, r.ErrorCode, e)
		}
	}
	if got := describe(); len(results) != len(want) || got != "ben=SCRAM-SHA-512" {
		t.Errorf("%d results; users afterwards: %s", len(results), got)
	}
}

// The metadata topic shows that a user has changed, but no secrets.
func TestMetadataTopicHidesSecrets(t *testing.T) {
	s := newStack(t, Limits{})
	s.setPassword(t, "anna", "1")
	b, err := s.readMetadataLog(nil, 0, 1<<20, true)
	if err != nil || !strings.Contains(string(b), `"name":"anna"`) || strings.Contains(string(b), "storedKey") {
		t.Errorf("%q, %v", b, err)
	}
}

// A client that does not authenticate in time is disconnected.
func TestLoginTimeout(t *testing.T) { virtual(t, testLoginTimeout) }

func testLoginTimeout(t *testing.T) {
	s := newStack(t, Limits{})
	c := dialTo(t, s.listenSASL(t, nil), nil)
	c.introduce("kgo")
	for _, conn := range s.connections(nil) {
		conn.inspect(conn.began + int64(loginTimeout) + 1)
	}
	c.closed(5 * time.Second)
}

// Clients of the admin socket have their own principal, and reach only this node, also when it has too many connections.
func TestAdminSocket(t *testing.T) {
	s := newStack(t, Limits{MaxConnections: 1})
	s.topic(t, "t", 1)
	s.dial(t).introduce("kgo")
	ln, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	go func() { _ = s.accept(&Listener{Name: AdminListener, Net: ln}) }() // ends when ln is closed
	nc, err := net.Dial("unix", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	c := &client{t: t, c: nc}
	m := c.ask(9, kmsg.NewPtrMetadataRequest()).(*kmsg.MetadataResponse)
	if len(m.Brokers) != 1 || m.Brokers[0].NodeID != 1 || m.ControllerID != 1 || m.Topics[0].Partitions[0].Leader != 1 {
		t.Errorf("%+v", m)
	}
	c.ask(9, produceRequest("t", -1, map[int32][]byte{0: records(1, 900_000)}))
	c.ask(12, fetchRequest("t", 0, map[int32]int64{0: 0}))
	for _, conn := range s.connections(nil) {
		if by := authorOf(&request{conn: conn}, "").String(); conn.listener == AdminListener && by != metadata.AdminSocket {
			t.Errorf("author %s", by)
		}
	}
}
