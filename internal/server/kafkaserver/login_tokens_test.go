package kafkaserver

import (
	"crypto/ed25519"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/security/authn"
	"github.com/go-jose/go-jose/v4"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// tokenStack is a server that accepts tokens, with the provider's keys in a file. The keys are numbered.
type tokenStack struct {
	*stack
	t       *testing.T
	file    string
	address string
	client  *tls.Config
}

func newTokenStack(t *testing.T, maxReceiveSize string) *tokenStack {
	a := newAuthority(t)
	s := &tokenStack{t: t, file: filepath.Join(t.TempDir(), "keys.json"), client: a.client("")}
	settings := map[string]string{config.TokenKeysURL: "file://" + s.file, config.TokenIssuer: "id", config.TokenAudience: "kafka"}
	if maxReceiveSize != "" {
		settings[config.SASLMaxReceiveSize] = maxReceiveSize
	}
	s.stack = newStackWith(t, Limits{}, settings)
	s.address = s.listenSASL(t, a.server(tls.NoClientCert))
	return s
}

func numberedKey(n byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(append(make([]byte, ed25519.SeedSize-1), n))
}

func (s *tokenStack) publish(keys ...byte) {
	var set jose.JSONWebKeySet
	for _, n := range keys {
		set.Keys = append(set.Keys, jose.JSONWebKey{Key: numberedKey(n).Public()})
	}
	b, err := json.Marshal(set)
	if err == nil {
		err = os.WriteFile(s.file, b, 0o600)
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// begin returns a connection after the handshake, and a request with a token of at least size bytes.
func (s *tokenStack) begin(key byte, size int) (*client, *kmsg.SASLAuthenticateRequest) {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: numberedKey(key)}, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	signed, err := signer.Sign(fmt.Appendf(nil, `{"iss":"id","aud":"kafka","sub":"anna","exp":%d,"groups":%q}`, time.Now().Add(time.Hour).Unix(), strings.Repeat("g", size*3/4)))
	if err != nil {
		s.t.Fatal(err)
	}
	token, err := signed.CompactSerialize()
	if err != nil {
		s.t.Fatal(err)
	}
	c := dialTo(s.t, s.address, s.client)
	c.ask(1, handshake(authn.Bearer))
	return c, message("n,,\x01auth=Bearer " + token + "\x01\x01")
}

func (s *tokenStack) logIn(key byte, size int, want int16) *client {
	s.t.Helper()
	c, req := s.begin(key, size)
	if r := c.ask(2, req).(*kmsg.SASLAuthenticateResponse); r.ErrorCode != want {
		s.t.Fatalf("key %d, %d bytes: error %d, expected %d", key, size, r.ErrorCode, want)
	}
	return c
}

func TestKeysOfTokensChange(t *testing.T) { virtual(t, testKeysOfTokensChange) }

func testKeysOfTokensChange(t *testing.T) {
	s := newTokenStack(t, "")
	c, req := s.begin(1, 0)
	c.send(c.frame(2, req))
	c.closed(6 * time.Second) // without keys, there is no answer

	s.publish(1, 2)
	ends, stays := s.logIn(1, 0, 0), s.logIn(2, 0, 0)
	s.publish(2)
	ends.closed(6 * time.Second)
	stays.ask(9, kmsg.NewPtrMetadataRequest())
	s.logIn(1, 0, kerr.SaslAuthenticationFailed.Code)
}

func TestSizeOfTokens(t *testing.T) {
	for setting, limit := range map[string]int{"": tokenFrameBytes, "524288": 524288} {
		virtual(t, func(t *testing.T) {
			s := newTokenStack(t, setting)
			s.publish(1)
			s.logIn(1, limit-1000, 0)
			c := &conn{s: s.Server, login: &login{}, nc: s.connections(nil)[0].nc}
			_, err := c.frameSize(binary.BigEndian.AppendUint32(nil, uint32(limit+1)))
			if !loginFailed(err) || !strings.Contains(err.Error(), config.SASLMaxReceiveSize) {
				t.Errorf("a frame of %d bytes: %v", limit+1, err)
			}
		})
	}
}
