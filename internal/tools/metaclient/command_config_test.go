package metaclient

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/youmark/pkcs8"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/security/clientlogin"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

const (
	scramModule = "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
	scramLogin  = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"
	annasFile   = "bootstrap.servers=file:1\n" + scramLogin + scramModule + `username="anna" password="hunter2";` + "\n"
)

func appWithFile(t *testing.T, env map[string]string, text string) *cli.App {
	app := testApp(t, env)
	app.CommandConfig = writeFile(t, filepath.Join(t.TempDir(), "client.properties"), text)
	return app
}

func TestFormsOfACommandConfig(t *testing.T) {
	want := map[string]string{"security.protocol": "sasl_plaintext", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "anna", "sasl.password": `a"${ü} #\`}
	for name, text := range map[string]string{
		"Java":       scramLogin + scramModule + `username="anna" password="a\\"${\u00fc} #\\\\";` + "\nacks=all\nssl.cipher.suites=unused",
		"Windows":    "\xef\xbb\xbf" + strings.ReplaceAll("# a comment\n"+scramLogin+scramModule+"\\\n  username=anna \\\n  password='a\"${ü} #\\\\\\\\' ; \n", "\n", "\r\n"),
		"ISO 8859-1": scramLogin + scramModule + "username = \"anna\" password='a\"${\xfc} #\\\\\\\\';\\",
		"librdkafka": "security.protocol : sasl_plaintext \nsasl.mechanisms SCRAM-SHA-512\nsasl.username=anna\nsasl.password=a\"${ü} #\\\\\n",
	} {
		got, err := ResolveTarget(appWithFile(t, nil, text))
		if err != nil || !maps.Equal(got.Settings, want) {
			t.Errorf("%s: %v, %v", name, got.Settings, err)
		}
	}
}

func TestCommandConfigIsNeverWeakened(t *testing.T) {
	const ssl = "security.protocol=SSL\n"
	for text, want := range map[string]string{
		ssl + "ssl.cipher.suites=hunter2":                               "ssl.cipher.suites is not supported",
		ssl + "ssl.crl.location=x":                                      "ssl.crl.location is not supported",
		ssl + "security.providers=x":                                    "security.providers is not supported",
		ssl + "ssl.keystore.type=PKCS11":                                "ssl.keystore.type supports only",
		ssl + "ssl.enabled.protocols=TLSv1.1":                           "must include TLSv1.2",
		ssl + "ssl.ca.location=a\nssl.truststore.location=b":            "cannot be combined",
		ssl + "ssl.truststore.certificates=hunter2":                     "neither PEM",
		ssl + "ssl.key.password=file:hunter2":                           "must not begin with file:",
		ssl + "SSL_TRUSTSTORE_LOCATION=x":                               "resembles ssl.truststore.location",
		ssl + "config.providers=file\nssl.key.password=${file:hunter2}": "config.providers",
		ssl + `ssl.key.password=hunter2\user`:                           "line 2",
		ssl + "=hunter2":                                                "has no key",
		"security.protocol=SSL # hunter2":                               "must be PLAINTEXT",
		"security.protocol=":                                            "must be PLAINTEXT",
		"securty.protocol=SSL":                                          "resembles security.protocol",
		"producer.security.protocol=SSL":                                "resembles security.protocol",
		"\u00a0security.protocol=SSL":                                   "no-break space",
		"bootstrap.server=a:1":                                          "resembles bootstrap.servers",
		"bootstrap.servers=anna:hunter2@a:1":                            "list of HOST:PORT",
		"ssl.truststore.location=x":                                     "security.protocol is missing",
		"security.protocol=SASL_SSL\nsasl.mechanism=GSSAPI":             "sasl.mechanism must be",
		"security.protocol=SASL_SSL\nsasl.username=anna":                "sasl.mechanism is missing",
		scramLogin + scramModule + "\nusername=anna\npassword=hunter2;": "must have the form",
		scramLogin + scramModule + `password="a" hunter2="b";`:          "option that is not supported",
		scramLogin + scramModule + `password="hunter2" tokenauth=true;`: "tokenauth",
		scramLogin + "sasl.jaas.config=hunter2 required;":               "supports only",
		annasFile + "sasl.password=other":                               "different values for sasl.password",
	} {
		_, err := ResolveTarget(appWithFile(t, nil, text))
		if cli.ExitCode(err) != cli.ExitUsage || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestPrecedenceOfACommandConfig(t *testing.T) {
	env := map[string]string{"CHRONIK_BOOTSTRAP": "env:1", PasswordVariable: "variable"}
	ca := newStores(t).path("ca.crt")
	for _, c := range []struct {
		text  string
		flags cli.Flags
		want  string
	}{
		{annasFile, cli.Flags{}, "file:1 SASL_PLAINTEXT anna hunter2 "},
		{annasFile, cli.Flags{Bootstrap: []string{"flag:1"}, User: "ben"}, "flag:1 SASL_PLAINTEXT ben variable "},
		{annasFile, cli.Flags{Profile: "lax", CA: ca}, "file:1 SASL_SSL anna hunter2 "},
		{annasFile, cli.Flags{Settings: []string{"sasl.password=x"}}, "file:1 SASL_PLAINTEXT anna x "},
		{"security.protocol=SSL\nssl.truststore.location=missing", cli.Flags{CA: ca, User: "ben"}, "env:1 SASL_SSL ben variable "},
		{"acks=all", cli.Flags{Profile: "lax"}, "lax:1 SASL_SSL carl variable false"},
	} {
		app := appWithFile(t, env, c.text)
		c.flags.CommandConfig = app.CommandConfig
		app.Flags = c.flags
		writeFile(t, filepath.Join(app.ConfigDir, "profiles.toml"), "[profiles.lax]\nbootstrap = ['lax:1']\nsettings = {'sasl.username' = 'carl', 'enable.ssl.certificate.verification' = 'false'}")
		target, err := ResolveTarget(app)
		if err != nil {
			t.Fatal(err)
		}
		s := target.Settings
		if got := strings.Join([]string{target.Bootstrap[0], target.Protocol(), s["sasl.username"], s["sasl.password"], s["enable.ssl.certificate.verification"]}, " "); got != c.want {
			t.Errorf("%+v: %s, want %s", c.flags, got, c.want)
		}
		next := target.Connection.Add("chronikctl status")
		if !strings.Contains(next, "--command-config "+cli.Quote(app.CommandConfig)) || strings.Contains(next, "hunter2") || strings.Contains(next, "env:1") != (target.Bootstrap[0] == "env:1") {
			t.Errorf("%+v suggests %s", c.flags, next)
		}
	}
}

// stores is a directory with an authority, the certificates of node 1 and anna, and stores of all types with the password changeit.
type stores string

func (s stores) path(name string) string { return filepath.ToSlash(filepath.Join(string(s), name)) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newStores(t *testing.T) stores {
	dir := t.TempDir()
	s := stores(dir)
	must(certs.CreateAuthority(dir, time.Now()))
	must(certs.CreateNode(dir, 1, []string{"node1"}, 1, time.Now()))
	must(certs.CreateClient(dir, "anna", 1, time.Now()))
	anna := must(tls.LoadX509KeyPair(s.path("anna.crt"), s.path("anna.key")))
	ca := must(tls.LoadX509KeyPair(s.path("ca.crt"), s.path("ca.key"))).Leaf
	writeFile(t, s.path("trust.p12"), string(must(pkcs12.Modern.EncodeTrustStore([]*x509.Certificate{ca}, "changeit"))))
	writeFile(t, s.path("anna.p12"), string(must(pkcs12.Modern.Encode(anna.PrivateKey, ca, []*x509.Certificate{anna.Leaf}, "changeit"))))
	encrypted := &pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: must(pkcs8.MarshalPrivateKey(anna.PrivateKey, []byte("changeit"), nil))}
	writeFile(t, s.path("anna.pem"), string(pem.EncodeToMemory(encrypted))+string(must(os.ReadFile(s.path("anna.crt")))))
	store, saved := jks.New(), &bytes.Buffer{}
	must(0, store.SetTrustedCertificateEntry("ca", jks.TrustedCertificateEntry{Certificate: jks.Certificate{Type: "X.509", Content: ca.Raw}}))
	must(0, store.SetPrivateKeyEntry("anna", jks.PrivateKeyEntry{PrivateKey: must(x509.MarshalPKCS8PrivateKey(anna.PrivateKey)),
		CertificateChain: []jks.Certificate{{Type: "X.509", Content: anna.Leaf.Raw}}}, []byte("for the key")))
	must(0, store.Store(saved, []byte("changeit")))
	writeFile(t, s.path("both.jks"), saved.String())
	return s
}

// connect returns the error of a handshake with node 1, which requires a certificate, under a host name.
func (s stores) connect(t *testing.T, host, text string) error {
	target, err := ResolveTarget(appWithFile(t, nil, "security.protocol=SSL\n"+strings.ReplaceAll(text, "DIR", s.path(""))))
	if err != nil {
		return err
	}
	pool, _, _ := certs.ReadAuthorities(s.path("ca.crt"))
	l := must(tls.Listen("tcp", "127.0.0.1:0", &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: pool,
		Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(s.path("node1.crt"), s.path("node1.key")))}}))
	defer l.Close()
	client := must(net.Dial("tcp", l.Addr().String()))
	defer client.Close()
	server, accepted := must(l.Accept()), make(chan error, 1)
	defer server.Close()
	go func() { accepted <- server.(*tls.Conn).Handshake() }()
	if err := handshake(t.Context(), client, host+":9092", must(clientlogin.TLS(target.Settings))); err != nil {
		return err
	}
	return <-accepted
}

func TestStoresOfACommandConfig(t *testing.T) {
	s, other := newStores(t), newStores(t)
	inline := func(name string) string {
		return strings.ReplaceAll(strings.TrimSpace(string(must(os.ReadFile(s.path(name))))), "\n", " \\\n  ")
	}
	const (
		trust  = "ssl.truststore.type=PEM\nssl.truststore.location=DIR/ca.crt\n"
		anna   = "ssl.certificate.location=DIR/anna.crt\nssl.key.location=DIR/anna.key\n"
		noName = "ssl.endpoint.identification.algorithm=\n"
		jks    = "ssl.truststore.location=DIR/both.jks\nssl.keystore.location=DIR/both.jks\nssl.keystore.password=changeit\n"
	)
	for _, c := range []struct{ host, text, fails string }{
		{"node1", trust + anna, ""},
		{"node1", jks + "ssl.key.password=for the key", ""},
		{"node1", "ssl.truststore.location=DIR/trust.p12\nssl.truststore.password=changeit\nssl.keystore.location=DIR/anna.p12\nssl.keystore.password=changeit", ""},
		{"node1", trust + "ssl.keystore.location=DIR/anna.pem\nssl.key.password=changeit\nssl.enabled.protocols=TLSv1.2", ""},
		{"node1", fmt.Sprintf("ssl.truststore.certificates=%s\nssl.keystore.certificate.chain=%s\nssl.keystore.key=%s", inline("ca.crt"), inline("anna.crt"), inline("anna.key")), ""},
		{"node2", trust + anna + noName, ""},
		{"node2", trust + anna, "not node2"},
		{"node2", "ssl.ca.location=" + other.path("ca.crt") + "\n" + anna + noName, "unknown authority"},
		{"node1", trust, "didn't provide a certificate"},
		{"node1", jks, "ssl.key.password"},
		{"node1", jks + "ssl.truststore.password=hunter2", "password is wrong"},
		{"node1", "ssl.truststore.location=DIR/trust.p12\nssl.truststore.password=hunter2", "password is wrong"},
		{"node1", "ssl.truststore.location=DIR/anna.p12\nssl.truststore.password=changeit", "and no key"},
		{"node1", trust + "ssl.keystore.location=DIR/anna.pem\nssl.key.password=hunter2", "ssl.key.password is wrong"},
	} {
		if err := s.connect(t, c.host, c.text); (err == nil) != (c.fails == "") || !strings.Contains(fmt.Sprint(err), c.fails) || strings.Contains(fmt.Sprint(err), "hunter2") {
			t.Errorf("%s: %v, want %q", c.text, err, c.fails)
		}
	}
	if !cli.Secret("ssl.key.pem", inline("anna.key")) {
		t.Error("a key in the settings is not a secret")
	}
}

func TestCommandConfigWarnsOfSurprises(t *testing.T) {
	for text, want := range map[string]string{"": "has no settings", "isolation.level=read_committed": "--read-committed"} {
		app := appWithFile(t, nil, text)
		if _, err := ResolveTarget(app); err != nil || !strings.Contains(fmt.Sprint(app.Err), want) {
			t.Errorf("%q: %v, %s", text, err, app.Err)
		}
	}
}

func TestFilesWithoutSettingsAreReported(t *testing.T) {
	for name, read := range map[string]func(app *cli.App, path string) (Target, error){
		"--command-config": func(app *cli.App, path string) (Target, error) {
			app.CommandConfig = path
			return ResolveTarget(app)
		},
		"--config": func(app *cli.App, path string) (Target, error) {
			app.Config = path
			return ResolveTarget(app)
		},
		"--source-config": func(app *cli.App, path string) (Target, error) {
			return OtherTarget(app, path, []string{"source:1"}, nil)
		},
		"profiles.toml": func(app *cli.App, path string) (Target, error) {
			app.ConfigDir = filepath.Dir(path)
			return ResolveTarget(app)
		},
	} {
		for _, text := range []string{"", " \r\n\t\n", "\xef\xbb\xbf# a = 1\n"} {
			app := testApp(t, nil)
			path := writeFile(t, filepath.Join(t.TempDir(), "profiles.toml"), text)
			if _, err := read(app, path); err != nil || fmt.Sprint(app.Err) != "warning: "+path+" has no settings\n" {
				t.Errorf("%s with %q: %v, %q", name, text, err, app.Err)
			}
		}
	}
}
