package source

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/chronik-io/chronik/internal/security/certs"
)

const password = "s3cret-Passw0rd"

func writeLogin(t *testing.T, dir, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, "m.properties"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func scramLogin(address, password string) string {
	return "bootstrap.servers=" + address + "\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n" +
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="mirror" password="` + password + "\";\n"
}

func TestLoginFileIsWatched(t *testing.T) {
	ctx, dir, log := t.Context(), t.TempDir(), new(bytes.Buffer)
	address := startFake(t, kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-256", "mirror", password)).ListenAddrs()[0]
	c := open(t, Spec{Bootstrap: []string{serve(t, "")}, Login: true}, // the file's address counts
		Options{Dir: dir, Reload: time.Nanosecond, Logger: slog.New(slog.NewTextHandler(log, nil))})
	_, err := c.Cluster(ctx)
	wantKind(t, err, Login, "m.properties does not exist")

	writeLogin(t, dir, scramLogin(address, "old-"+password))
	if _, err = c.Cluster(ctx); err == nil || !strings.Contains(err.Error(), "m.properties") {
		t.Errorf("with a wrong password: %v", err)
	}
	writeLogin(t, dir, scramLogin(address, password))
	req, f := wanted(must(c.AllTopics(ctx))), c.NewFetcher(0)
	must(f.Fetch(ctx, req))

	writeLogin(t, dir, scramLogin(address, password+`"`))
	wantKind(t, c.Login().Problem, Login, "sasl.jaas.config must have the form")
	if must(f.Fetch(ctx, req)).Reconnected || c.Login().Identity != "SASL_PLAINTEXT as mirror" {
		t.Errorf("a broken file must keep the login: %+v", c.Login())
	}
	if err := os.Remove(filepath.Join(dir, "m.properties")); err != nil {
		t.Fatal(err)
	}
	wantKind(t, c.Login().Problem, Login, "does not exist")
	must(c.Cluster(ctx))

	writeLogin(t, dir, "# a comment changes nothing\n"+scramLogin(address, password))
	if must(f.Fetch(ctx, req)).Reconnected || c.Login().Problem != nil {
		t.Errorf("the repaired file: %+v", c.Login())
	}
	writeLogin(t, dir, scramLogin(address, "new-"+password))
	if _, err = f.Fetch(ctx, req); err == nil {
		t.Error("a fetcher keeps the old password")
	}
	if text := log.String(); strings.Count(text, "cannot use the login file") != 3 || strings.Contains(text, password) {
		t.Errorf("each problem is logged once, without the password:\n%s", text)
	}
}

func TestLoginIsNotSentToTheBrokersOfOtherAddresses(t *testing.T) {
	ctx, dir, first := t.Context(), t.TempDir(), startFake(t)
	c := open(t, Spec{Bootstrap: first.ListenAddrs()}, Options{Dir: dir, Reload: time.Nanosecond})
	must(c.Cluster(ctx))
	address := serve(t, "HTTP")
	writeLogin(t, dir, scramLogin(address, password))
	_, err := c.FetchOnce(ctx, 0, FetchRequest{})
	wantKind(t, err, Unreachable, address)
	wantKind(t, c.Probe(ctx, first.ListenAddrs())[0], Moved, "not an address of the source")
}

func TestResolve(t *testing.T) {
	dir := t.TempDir()
	writeLogin(t, dir, "bootstrap.servers=K1,SSL://k2:9093")
	for _, tt := range []struct{ name, from, want string }{
		{"m", "", "{m [k1:9092 k2:9093]  true}"},
		{"m", "k2:9093", "{m [k1:9092 k2:9093]  true}"},
		{"m", "k1 k3", "is for k1:9092,k2:9093, not for k3:9092"},
		{"plain", "k3 [::1]:1", "{plain [k3:9092 [::1]:1]  false}"},
		{"plain", "", "give --from"},
		{"plain", "user:" + password + "@k3:1", "not HOST:PORT"},
		{"../" + filepath.Base(dir) + "/m", "", "not the name of a mirror"},
		{"", "k1", "not the name of a mirror"},
	} {
		spec, err := NewPool(Options{Dir: dir}).Resolve(tt.name, strings.Fields(tt.from))
		if got := fmt.Sprint(spec, err); !strings.Contains(got, tt.want) || strings.Contains(got, password) {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}

func TestBrokenLoginFilesNameTheCauseAndNoSecret(t *testing.T) {
	dir, good := t.TempDir(), scramLogin("k1", password)
	for text, want := range map[string]string{
		strings.Replace(good, "bootstrap.servers=k1", "", 1):                                            "bootstrap.servers is missing",
		strings.Replace(good, "security.protocol=SASL_PLAINTEXT", "", 1):                                "security.protocol is missing",
		strings.Replace(good, "SCRAM-SHA-256", "GSSAPI", 1):                                             "sasl.mechanism must be",
		"bootstrap.servers=k1,\\\nsasl.password=" + password:                                            "bootstrap.servers must be",
		"bootstrap.servers=k1,\\\nsasl.password:" + password:                                            "not HOST:PORT",
		"bootstrap.servers=k1\nsecurity.protocol=SSL\nssl.ca.location=\\\nssl.key.password=" + password: "ssl.ca.location names no file",
		scramLogin("k1", ""):               "the password is missing",
		scramLogin("k1", "file:"+password): "must not begin with file:",
		good + strings.Repeat("#", 1<<20):  "larger than 1 MiB",
	} {
		writeLogin(t, dir, text)
		_, err := NewPool(Options{Dir: dir}).Resolve("m", nil)
		if wantKind(t, err, Login, want); strings.Contains(strings.ToLower(fmt.Sprint(err)), strings.ToLower(password)) {
			t.Errorf("%v has the password", err)
		}
	}
	writeLogin(t, dir, good)
	if err := os.Chmod(filepath.Join(dir, "m.properties"), 0o644); err != nil {
		t.Fatal(err)
	}
	_, err := NewPool(Options{Dir: dir}).Resolve("m", nil)
	wantKind(t, err, Login, "chmod 600")
	must(NewPool(Options{Dir: dir, AnyMode: true}).Resolve("m", nil))
}

func TestTLS(t *testing.T) {
	dir, strangers, now := t.TempDir(), t.TempDir(), time.Now()
	ca, stranger := must(certs.CreateAuthority(dir, now)), must(certs.CreateAuthority(strangers, now))
	node := must(certs.CreateNode(dir, 1, []string{"127.0.0.1"}, 1, now))
	must(certs.CreateClient(dir, "mirror", 1, now))
	trusted, _, err := certs.ReadAuthorities(ca.Cert)
	config := &tls.Config{Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(node.Cert, node.Key))}, ClientCAs: must(trusted, err),
		ClientAuth: tls.RequireAndVerifyClientCert}
	head := "bootstrap.servers=" + startFake(t, kfake.TLS(config)).ListenAddrs()[0] + "\nsecurity.protocol=SSL\nssl.truststore.location=trust.pem\n"
	c := open(t, Spec{Login: true}, Options{Dir: dir, Reload: time.Nanosecond})
	trust := func(path string) {
		if err := os.WriteFile(filepath.Join(dir, "trust.pem"), must(os.ReadFile(path)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	trust(stranger.Cert)
	writeLogin(t, dir, head+"ssl.certificate.location=mirror.crt\nssl.key.location=mirror.key")
	_, err = c.Cluster(t.Context())
	wantKind(t, err, TLS, "not signed by a trusted authority")
	trust(ca.Cert) // only the store changes
	if must(c.Cluster(t.Context())); c.Login().Identity != "SSL as CN=mirror" {
		t.Errorf("%+v", c.Login())
	}
}

func TestRefusedCertificateIsNotCalledMissing(t *testing.T) {
	for want, own := range map[string][]tls.Certificate{"set ssl.keystore.location": nil, "the source trusts its authority": {{}}} {
		l := login{tls: &tls.Config{Certificates: own}}
		wantKind(t, l.explain("kafka1:9093", "Metadata", tls.AlertError(46)), TLS, want)
	}
}

func TestProviderOfTokensCannotEchoTheSecret(t *testing.T) {
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusUnauthorized)
		_, _ = io.WriteString(w, `{"error":"invalid_client","error_description":"`+password+` is wrong"}`)
	}))
	defer provider.Close()
	l := must(newLogin("the file", []string{"k1"}, map[string]string{"sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.client.id": "mirror",
		"sasl.oauthbearer.client.secret": password, "sasl.oauthbearer.token.endpoint.url": provider.URL}))
	_, _, err := l.mechanisms[0].Authenticate(t.Context(), "k1")
	wantKind(t, l.explain("k1", "Metadata", err), Login, "401 Unauthorized: [hidden] is wrong")
}
