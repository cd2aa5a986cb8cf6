package authn

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/go-jose/go-jose/v4"
)

// provider signs tokens and publishes its keys.
type provider struct {
	t    *testing.T
	key  *rsa.PrivateKey
	keys []byte // the JWK set
}

func newProvider(t *testing.T) *provider {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: &key.PublicKey, KeyID: "k", Algorithm: "RS256", Use: "sig"}}})
	if err != nil {
		t.Fatal(err)
	}
	return &provider{t, key, keys}
}

// token returns a token for anna with other claims where given.
func (p *provider) token(claims map[string]any) string {
	p.t.Helper()
	all := map[string]any{"iss": "https://id", "aud": "kafka", "sub": "anna", "exp": time.Now().Add(time.Hour).Unix()}
	for k, v := range claims {
		all[k] = v
	}
	payload, err := json.Marshal(all)
	if err != nil {
		p.t.Fatal(err)
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: jose.JSONWebKey{Key: p.key, KeyID: "k"}}, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	signed, err := signer.Sign(payload)
	if err != nil {
		p.t.Fatal(err)
	}
	raw, err := signed.CompactSerialize()
	if err != nil {
		p.t.Fatal(err)
	}
	return raw
}

func step(t *testing.T, a *Authenticator, message string) (*Login, error) {
	t.Helper()
	_, l, err := a.Begin(Bearer, "10.0.0.1").Step(t.Context(), []byte(message))
	return l, err
}

func TestTokens(t *testing.T) { synctest.Test(t, testTokens) }

func testTokens(t *testing.T) {
	p := newProvider(t)
	path := filepath.Join(t.TempDir(), "keys.json")
	if err := os.WriteFile(path, p.keys, 0o600); err != nil {
		t.Fatal(err)
	}
	a := New(metadata.Empty, &Tokens{KeysURL: "file://" + path, Issuer: "https://id", Audiences: []string{"other", "kafka"}, UserClaim: "sub",
		Refresh: time.Hour, Backoff: time.Second, MaxBackoff: time.Second})
	go a.WatchKeys(t.Context(), slog.New(slog.DiscardHandler))
	ends := time.Now().Add(time.Hour).Truncate(time.Second)
	l, err := step(t, a, "n,,\x01auth=Bearer "+p.token(map[string]any{"exp": ends.Unix()})+"\x01\x01")
	if err != nil || l.User != "anna" || !l.Ends.Equal(ends.Add(clockSkew)) || !l.Valid(metadata.Empty()) {
		t.Fatalf("login: %+v, %v", l, err)
	}
	if l, err := step(t, a, "n,a=anna,\x01traceId=1\x01auth=bearer "+p.token(map[string]any{"exp": time.Now().Add(-10 * time.Second).Unix()})+"\x01\x01"); err != nil || l.User != "anna" {
		t.Errorf("with extensions and a clock that differs by 10 s: %+v, %v", l, err)
	}
	good := p.token(nil)
	stranger := newProvider(t)
	for what, tt := range map[string]struct {
		message string
		err     error
	}{
		"expired":            {"n,,\x01auth=Bearer " + p.token(map[string]any{"exp": time.Now().Add(-time.Minute).Unix()}) + "\x01\x01", ErrToken},
		"other issuer":       {"n,,\x01auth=Bearer " + p.token(map[string]any{"iss": "https://evil"}) + "\x01\x01", ErrToken},
		"other audience":     {"n,,\x01auth=Bearer " + p.token(map[string]any{"aud": "shop"}) + "\x01\x01", ErrToken},
		"no audience":        {"n,,\x01auth=Bearer " + p.token(map[string]any{"aud": []string{}}) + "\x01\x01", ErrToken},
		"no user":            {"n,,\x01auth=Bearer " + p.token(map[string]any{"sub": ""}) + "\x01\x01", ErrToken},
		"number as user":     {"n,,\x01auth=Bearer " + p.token(map[string]any{"sub": 7}) + "\x01\x01", ErrToken},
		"reserved user":      {"n,,\x01auth=Bearer " + p.token(map[string]any{"sub": "ANONYMOUS"}) + "\x01\x01", ErrToken},
		"other key":          {"n,,\x01auth=Bearer " + stranger.token(nil) + "\x01\x01", ErrToken},
		"changed":            {"n,,\x01auth=Bearer " + good[:len(good)-8] + "AAAAAAAA\x01\x01", ErrToken},
		"not signed":         {"n,,\x01auth=Bearer eyJhbGciOiJub25lIn0." + strings.Split(good, ".")[1] + ".\x01\x01", ErrToken},
		"acts as another":    {"n,a=ben,\x01auth=Bearer " + good + "\x01\x01", ErrToken},
		"no token":           {"n,,\x01\x01", ErrToken},
		"other scheme":       {"n,,\x01auth=Basic " + good + "\x01\x01", ErrToken},
		"empty":              {"", ErrMalformed},
		"a password instead": {"\x00anna\x00secret", ErrMalformed},
	} {
		l, err := step(t, a, tt.message)
		if l != nil || !errors.Is(err, tt.err) {
			t.Errorf("%s: %+v, %v", what, l, err)
		} else if strings.Contains(err.Error(), strings.Split(good, ".")[0]) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: the error contains what the client sent: %v", what, err)
		}
	}
}
