package authn

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Plain is the mechanism that sends the password itself.
const Plain = "PLAIN"

var (
	// ErrRefused is returned for an unknown user and for a wrong password. Clients must only see the text of ErrRefused, not the details that
	// wrap it.
	ErrRefused = errors.New("wrong user name or password")
	// ErrMalformed is returned for a message that the mechanism does not allow.
	ErrMalformed = errors.New("malformed message")
)

// Mechanisms returns the supported mechanisms. Those that send a password or a token are only for encrypted connections.
func (a *Authenticator) Mechanisms(encrypted bool) []string {
	all := []string{metadata.ScramSHA512, metadata.ScramSHA256}
	if encrypted {
		all = append(all, Plain)
	}
	if encrypted && a.tokens != nil {
		all = append(all, Bearer)
	}
	return all
}

// Login is a successful authentication.
type Login struct {
	User       string
	Credential metadata.Credential // the one that the password was compared with, or only the mechanism Bearer
	Ends       time.Time           // until when the token is accepted; zero for a password
	key        *signingKey         // that has signed the token
}

// Valid reports whether the user still exists and has the same password. A token is valid while the provider publishes its key.
func (l *Login) Valid(im *metadata.Image) bool {
	if l.Credential.Mechanism == Bearer {
		return !l.key.withdrawn.Load()
	}
	u := im.User(l.User)
	return u != nil && u.Has(l.Credential)
}

// Authenticator authenticates clients.
type Authenticator struct {
	image  func() *metadata.Image
	key    [32]byte // random, of this process
	tokens *tokenVerifier

	mu     sync.Mutex           // guards the rest
	known  map[string][32]byte  // see remember
	checks map[string]*hostTurn // passwords being checked, by address
}

// New returns an authenticator for the users in the current image, and for users with tokens unless t is nil.
func New(image func() *metadata.Image, t *Tokens) *Authenticator {
	a := &Authenticator{image: image, tokens: newTokenVerifier(t), known: map[string][32]byte{}, checks: map[string]*hostTurn{}}
	_, _ = rand.Read(a.key[:]) // never fails
	return a
}

// Exchange is the SASL exchange with one client.
type Exchange struct {
	Mechanism string

	a     *Authenticator
	host  string
	scram conversation
	login Login
}

// Begin starts an exchange with a client at an address, with one of Mechanisms.
func (a *Authenticator) Begin(mechanism, host string) *Exchange {
	return &Exchange{Mechanism: mechanism, a: a, host: host}
}

// Step processes a message of the client and returns the answer, and the login once it is complete. After an error the exchange is over.
func (e *Exchange) Step(ctx context.Context, message []byte) (answer []byte, login *Login, err error) {
	switch e.Mechanism {
	case Plain:
		login, err = e.checkPlain(ctx, message)
		return nil, login, err
	case Bearer:
		login, err = e.checkBearer(ctx, message)
		return nil, login, err
	}
	return e.stepScram(string(message))
}
