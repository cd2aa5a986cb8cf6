package authn

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
)

// Bearer is the mechanism that sends a token signed by an OpenID Connect provider (RFC 7628).
const Bearer = "OAUTHBEARER"

// ErrToken is returned for a token that is not accepted. Clients may see the error's text, which is only about their token.
var ErrToken = errors.New("the token was not accepted")

// clockSkew is how far the provider's clock may be ahead or behind, as in Kafka.
const clockSkew = 30 * time.Second

// algorithms are the accepted signatures: those with a public key.
var algorithms = []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384,
	jose.ES512, jose.EdDSA}

func signs(algorithm string) bool {
	return slices.Contains(algorithms, jose.SignatureAlgorithm(algorithm))
}

// Tokens configures which tokens are accepted.
type Tokens struct {
	// KeysURL is where the provider publishes its keys, as a JWK set: with the scheme https, http or file.
	KeysURL string
	// KeysCA is a PEM file of the authorities of the provider's certificate; "" for those of the system.
	KeysCA string
	// Refresh is the longest time between two readings of the keys. After a failure, the pause doubles from Backoff up to MaxBackoff.
	Refresh, Backoff, MaxBackoff time.Duration

	Issuer string
	// Audiences are the accepted audiences. A token must match at least one.
	Audiences []string
	// UserClaim is the claim with the name of the user, such as sub.
	UserClaim string
}

// WatchKeys keeps the provider's keys current until ctx is done. Logins with tokens wait for it. It returns at once if none are accepted.
func (a *Authenticator) WatchKeys(ctx context.Context, log *slog.Logger) {
	if a.tokens != nil {
		a.tokens.run(ctx, log)
	}
}

// KeyWithdrawn reports whether the provider has withdrawn a key since the last call, so that some logins may no longer be valid.
func (a *Authenticator) KeyWithdrawn() bool {
	return a.tokens != nil && a.tokens.withdrawal.Swap(false)
}

// tokenVerifier verifies tokens. It is nil if none are accepted.
type tokenVerifier struct{ *keySet }

func newTokenVerifier(t *Tokens) *tokenVerifier {
	if t == nil {
		return nil
	}
	return &tokenVerifier{newKeySet(t)}
}

func refusal(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrToken}, args...)...)
}

// verify returns the login of a token.
func (v *tokenVerifier) verify(ctx context.Context, raw string) (*Login, error) {
	signed, err := jose.ParseSignedCompact(raw, algorithms)
	if err != nil {
		return nil, refusal("it is not a JWT that is signed with RSA, ECDSA or EdDSA")
	}
	key, err := v.signer(ctx, signed)
	if err != nil {
		return nil, err
	}
	token, err := oidc.NewVerifier(v.Issuer, verified(signed.UnsafePayloadWithoutVerification()), &oidc.Config{
		SkipClientIDCheck:    true, // see below
		Now:                  func() time.Time { return time.Now().Add(-clockSkew) },
		SupportedSigningAlgs: []string{signed.Signatures[0].Header.Algorithm},
	}).Verify(ctx, raw)
	if err != nil {
		return nil, refusal("%w", err)
	}
	if !slices.ContainsFunc(token.Audience, func(a string) bool { return slices.Contains(v.Audiences, a) }) {
		return nil, refusal("it is for the audience %q", token.Audience)
	}
	var claims map[string]any
	if err := token.Claims(&claims); err != nil {
		return nil, refusal("%w", err)
	}
	user, _ := claims[v.UserClaim].(string)
	if err := metadata.CheckUserName(user); err != nil {
		return nil, refusal("claim %s: %w", v.UserClaim, err)
	}
	return &Login{User: user, Credential: metadata.Credential{Mechanism: Bearer}, Ends: token.Expiry.Add(clockSkew), key: key}, nil
}

// verified is the payload of a token whose signature keySet.signer has verified. As an oidc.KeySet, it leaves the claims to that library.
type verified []byte

func (v verified) VerifySignature(context.Context, string) ([]byte, error) { return v, nil }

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
	login, err := e.a.tokens.verify(ctx, raw)
	if err != nil {
		return nil, err
	}
	if actAs := strings.TrimPrefix(header[1], "a="); actAs != "" && actAs != login.User {
		return nil, refusal("user %q cannot act as %q", login.User, actAs)
	}
	return login, nil
}
