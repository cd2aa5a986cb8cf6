package authn

import (
	"context"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/allocs"
	"github.com/chronik-io/chronik/internal/testkit/variants"
)

// FuzzMessages checks that no messages of any mechanism log in without the password, or take much memory. A $ in the second message stands
// for the nonce of SCRAM.
func FuzzMessages(f *testing.F) {
	a, _ := newAuthenticator(f, metadata.ScramSHA256)
	a.tokens = newTokenVerifier(&Tokens{KeysURL: "file:///nothing", Issuer: "i", Audiences: []string{"a"}, UserClaim: "sub"})
	mechanisms := a.Mechanisms(true)
	for m := range uint8(len(mechanisms)) {
		add := func(first, second string) { f.Add(m, []byte(first), []byte(second)) }
		add("n,,n=anna,r=abc", "c=biws,r=$,p="+base64.StdEncoding.EncodeToString(make([]byte, 32)))
		add("\x00anna\x00x", "")
		add("n,,\x01auth=Bearer eyJhbGciOiJSUzI1NiJ9.e30.AAAA\x01\x01", "")
	}
	// The address's turn is taken and the context is done, so PLAIN stops before it hashes the password.
	if _, err := a.turn(f.Context(), "h"); err != nil {
		f.Fatal(err)
	}
	ctx, cancel := context.WithCancel(f.Context())
	cancel()
	f.Fuzz(func(t *testing.T, mechanism uint8, first, second []byte) {
		variants.Each(t, func() {
			allocs.AtMost(t, 256<<10+256*(len(first)+len(second)), func() {
				e := a.Begin(mechanisms[int(mechanism)%len(mechanisms)], "h")
				_, l, err := e.Step(ctx, first)
				if err == nil && l == nil {
					_, l, _ = e.Step(ctx, []byte(strings.Replace(string(second), "$", e.scram.nonce, 1)))
				}
				if l != nil {
					t.Fatalf("%s has logged in", l.User)
				}
			})
		}, &first, &second)
	})
}

// FuzzToken checks the same for the JSON in a token, which FuzzMessages rarely reaches through its encoding.
func FuzzToken(f *testing.F) {
	v := newTokenVerifier(&Tokens{KeysURL: "file:///nothing", Issuer: "i", Audiences: []string{"a"}, UserClaim: "sub"})
	for _, header := range []string{`{"alg":"RS256","kid":"k"}`, `{"alg":"none"}`, `{"alg":"RS256","jwk":{"kty":"RSA","n":"AQAB","e":"AQAB"},"x5c":["MAA="]}`} {
		f.Add([]byte(header), []byte(`{"iss":"i","aud":["a"],"sub":"anna","exp":99999999999}`))
	}
	ctx, cancel := context.WithCancel(f.Context()) // so that nothing waits for keys
	cancel()
	encode := base64.RawURLEncoding.EncodeToString
	f.Fuzz(func(t *testing.T, header, claims []byte) {
		variants.Each(t, func() {
			allocs.AtMost(t, 256<<10+1024*(len(header)+len(claims)), func() {
				if l, err := v.verify(ctx, encode(header)+"."+encode(claims)+".AAAA"); err == nil {
					t.Fatalf("%s has logged in", l.User)
				}
			})
		}, &header, &claims)
	})
}
