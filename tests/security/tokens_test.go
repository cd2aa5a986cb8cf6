package security

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// issuer is an OpenID Connect provider whose tokens are for anna. Nodes accept them for the time life, the last 30 s because clocks may differ.
type issuer struct {
	*httptest.Server
	life   time.Duration
	issued atomic.Int32
}

func newIssuer(t *testing.T, life time.Duration) *issuer {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: jose.JSONWebKey{Key: key, KeyID: "k"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	i := &issuer{life: life}
	mux := http.NewServeMux()
	mux.HandleFunc("/keys", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: &key.PublicKey, KeyID: "k"}}}) // the node notices
	})
	mux.HandleFunc("/token", func(w http.ResponseWriter, r *http.Request) {
		if id, secret, _ := r.BasicAuth(); id != "anna-app" || secret != "s3cret" {
			http.Error(w, "no", http.StatusUnauthorized)
			return
		}
		claims := fmt.Sprintf(`{"iss":%q,"aud":["kafka"],"sub":"anna","roles":%q,"exp":%d}`, i.URL, strings.Repeat("x", 5000), time.Now().Add(i.life-30*time.Second).Unix())
		signed, err := signer.Sign([]byte(claims))
		if err != nil {
			t.Error(err)
			return
		}
		raw, err := signed.CompactSerialize()
		if err != nil {
			t.Error(err)
			return
		}
		i.issued.Add(1)
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token":%q,"token_type":"bearer","expires_in":3600}`, raw)
	})
	i.Server = httptest.NewServer(mux)
	t.Cleanup(i.Close)
	return i
}

// token requests a token as clients do.
func (i *issuer) token() (string, error) {
	req, err := http.NewRequest(http.MethodPost, i.URL+"/token", nil)
	if err != nil {
		return "", err
	}
	req.SetBasicAuth("anna-app", "s3cret")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }()
	var v struct {
		Token string `json:"access_token"`
	}
	return v.Token, json.NewDecoder(resp.Body).Decode(&v)
}

// Clients authenticate with tokens, which may be large, and again before each ends.
func TestTokens(t *testing.T) {
	dir, id := authority(t, 1), newIssuer(t, 3*time.Second)
	c := testcluster.StartCluster(t, 1, testcluster.Options{NodeConfig: func(int) string {
		return tlsKeys(dir, "node1") + fmt.Sprintf(`[kafka]
"authorizer.class.name" = ""
listeners = "SASL_SSL://KAFKA"
"sasl.oauthbearer.jwks.endpoint.url" = "%[1]s/keys"
"sasl.oauthbearer.expected.issuer" = "%[1]s"
"sasl.oauthbearer.expected.audience" = "kafka"
`, id.URL)
	}})
	anna := client(t, c.Addresses(), kgo.DialTLSConfig(clientTLS(t, dir, "")), kgo.SASL(oauth.Oauth(func(context.Context) (oauth.Auth, error) {
		raw, err := id.token()
		return oauth.Auth{Token: raw}, err
	})))
	for began := time.Now(); time.Since(began) < 5*time.Second || id.issued.Load() < 3 && time.Since(began) < time.Minute; time.Sleep(20 * time.Millisecond) {
		if err := produce(t.Context(), anna); err != nil {
			t.Fatal(err)
		}
	}
	if n := id.issued.Load(); n < 3 {
		t.Errorf("the client has requested only %d tokens", n)
	}
	if err := os.WriteFile(filepath.Join(dir, "secret"), []byte("s3cret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	create := func() (string, error) {
		cmd := exec.CommandContext(t.Context(), testcluster.Tool(t, "chronikctl"), "-b", c.Addresses()[0], "--ca", filepath.Join(dir, "ca.crt"), "-X", "sasl.mechanism=OAUTHBEARER",
			"-X", "sasl.oauthbearer.client.id=anna-app", "-X", "sasl.oauthbearer.client.secret=file:"+filepath.Join(dir, "secret"),
			"-X", "sasl.oauthbearer.token.endpoint.url="+id.URL+"/token", "topic", "create", "by-token")
		cmd.Env = append(os.Environ(), "HOME="+dir, "XDG_CONFIG_HOME="+dir)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := create(); err != nil {
		t.Errorf("chronikctl: %v\n%s", err, out)
	}
	id.life = -time.Minute
	if out, err := create(); err == nil || !strings.Contains(out, "the token was not accepted: oidc: token is expired") || strings.Contains(out, "SASL") {
		t.Errorf("chronikctl with an expired token: %v\n%s", err, out)
	}
}
