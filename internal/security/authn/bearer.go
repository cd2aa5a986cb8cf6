package authn

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/coreos/go-oidc/v3/oidc"
)

// Bearer is the mechanism that sends a token signed by an OpenID Connect provider (RFC 7628).
const Bearer = "OAUTHBEARER"

// ErrToken is returned for a token that is not accepted. Clients may see the error's text.
var ErrToken = errors.New("the token was not accepted")

const (
	keysTimeout = 5 * time.Second
	// keysEvery is the shortest interval between two requests for the provider's keys. Without it, any client could trigger requests by sending
	// tokens with unknown keys.
	keysEvery = 5 * time.Second
	// clockSkew is how far the provider's clock may be ahead or behind, as in Kafka.
	clockSkew = 30 * time.Second
)

// Tokens configures which tokens are accepted.
type Tokens struct {
	// KeysURL is where the provider publishes its keys, as a JWK set: with the scheme https, http or file.
	KeysURL string
	Issuer  string
	// Audiences are the accepted audiences. A token must match at least one.
	Audiences []string
	// UserClaim is the claim with the name of the user, such as sub.
	UserClaim string
}

// tokenVerifier verifies tokens. It is nil if none are accepted.
type tokenVerifier struct {
	*Tokens
	verifier *oidc.IDTokenVerifier
}

func newTokenVerifier(t *Tokens) *tokenVerifier {
	if t == nil {
		return nil
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.RegisterProtocol("file", http.NewFileTransport(http.Dir("/")))
	ctx := oidc.ClientContext(context.Background(), &http.Client{Transport: &seldom{RoundTripper: transport}, Timeout: keysTimeout})
	return &tokenVerifier{t, oidc.NewVerifier(t.Issuer, oidc.NewRemoteKeySet(ctx, t.KeysURL), &oidc.Config{
		SkipClientIDCheck: true, // see verify
		Now:               func() time.Time { return time.Now().Add(-clockSkew) },
		SupportedSigningAlgs: []string{oidc.RS256, oidc.RS384, oidc.RS512, oidc.PS256, oidc.PS384, oidc.PS512, oidc.ES256, oidc.ES384, oidc.ES512,
			oidc.EdDSA},
	})}
}

// verify returns the user of a token, and the time until which the token is accepted.
func (v *tokenVerifier) verify(ctx context.Context, raw string) (user string, ends time.Time, err error) {
	refuse := func(format string, args ...any) (string, time.Time, error) {
		return "", time.Time{}, fmt.Errorf("%w: "+format, append([]any{ErrToken}, args...)...)
	}
	token, err := v.verifier.Verify(ctx, raw)
	if err != nil {
		return refuse("%w", err)
	}
	if !slices.ContainsFunc(token.Audience, func(a string) bool { return slices.Contains(v.Audiences, a) }) {
		return refuse("it is for the audience %q", token.Audience)
	}
	var claims map[string]any
	if err := token.Claims(&claims); err != nil {
		return refuse("%w", err)
	}
	user, _ = claims[v.UserClaim].(string)
	if err := metadata.CheckUserName(user); err != nil {
		return refuse("claim %s: %w", v.UserClaim, err)
	}
	return user, token.Expiry.Add(clockSkew), nil
}

// checkBearer checks a message of OAUTHBEARER: a header with the identity to act as, and fields that end with a byte of value 1.
func (e *Exchange) checkBearer(ctx context.Context, message []byte) (*Login, error) {
	fields := strings.Split(string(message), "\x01")
	header := strings.Split(fields[0], ",")
	if len(fields) < 3 || len(header) != 3 || header[0] != "n" {
		return nil, fmt.Errorf("%w of %s", ErrMalformed, Bearer)
	}
	raw := ""
	for _, f := range fields[1:] {
		if scheme, token, _ := strings.Cut(strings.TrimPrefix(f, "auth="), " "); strings.HasPrefix(f, "auth=") && strings.EqualFold(scheme, "bearer") {
			raw = token
		}
	}
	user, ends, err := e.a.tokens.verify(ctx, raw)
	if err != nil {
		return nil, err
	}
	if actAs := strings.TrimPrefix(header[1], "a="); actAs != "" && actAs != user {
		return nil, fmt.Errorf("%w: user %q cannot act as %q", ErrToken, user, actAs)
	}
	return &Login{User: user, Credential: metadata.Credential{Mechanism: Bearer}, Ends: ends}, nil
}

// seldom limits the rate of requests by enforcing a minimum interval between them.
type seldom struct {
	http.RoundTripper
	mu   sync.Mutex // guards last
	last time.Time
}

func (s *seldom) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Response != nil { // a redirection
		return s.RoundTripper.RoundTrip(r)
	}
	s.mu.Lock()
	ago := time.Since(s.last)
	if ago >= keysEvery {
		s.last = time.Now()
	}
	s.mu.Unlock()
	if ago < keysEvery {
		return nil, fmt.Errorf("the provider's keys were requested %v ago", ago.Round(time.Millisecond))
	}
	return s.RoundTripper.RoundTrip(r)
}
