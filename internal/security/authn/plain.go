package authn

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// maxKnown bounds the remembered passwords.
const maxKnown = 10_000

// checkPlain checks a message of PLAIN (RFC 4616): the identity to act as, the user and the password, separated by zero bytes.
func (e *Exchange) checkPlain(ctx context.Context, message []byte) (*Login, error) {
	parts := bytes.Split(message, []byte{0})
	if len(parts) != 3 {
		return nil, fmt.Errorf("%w of PLAIN", ErrMalformed)
	}
	actAs, user, password := string(parts[0]), string(parts[1]), string(parts[2])
	if actAs != "" && actAs != user {
		return nil, fmt.Errorf("%w: user %q cannot act as %q", ErrRefused, user, actAs)
	}
	im := e.a.image()
	c, s, ok := credentialOf(im, user, metadata.ScramSHA512)
	if !ok {
		c, s, ok = credentialOf(im, user, metadata.ScramSHA256)
	}
	if !ok {
		c, s = decoy(im, user, metadata.ScramSHA512)
	}
	login := &Login{User: user, Credential: c}
	if ok && e.a.knows(login, password) {
		return login, nil
	}
	done, err := e.a.turn(ctx, e.host)
	if err != nil {
		return nil, err
	}
	defer done()
	if !matches(c, &s, password) {
		return nil, fmt.Errorf("%w: user %q with PLAIN", ErrRefused, user)
	}
	e.a.remember(login, password)
	return login, nil
}

// digest identifies a login with its password in the memory of this process.
func (a *Authenticator) digest(l *Login, password string) (sum [32]byte) {
	m := hmac.New(sha256.New, a.key[:])
	m.Write(l.Credential.Digest) // of constant length
	m.Write([]byte(password))
	copy(sum[:], m.Sum(nil))
	return sum
}

// remember caches a verified password, so that the user's next login is fast. An attacker who keeps this node busy with wrong passwords
// then cannot delay users who have logged in before.
func (a *Authenticator) remember(l *Login, password string) {
	sum := a.digest(l, password)
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.known) >= maxKnown {
		clear(a.known)
	}
	a.known[l.User] = sum
}

func (a *Authenticator) knows(l *Login, password string) bool {
	sum := a.digest(l, password)
	a.mu.Lock()
	defer a.mu.Unlock()
	known, ok := a.known[l.User]
	return ok && hmac.Equal(known[:], sum[:])
}

// hostTurn serializes the password checks for one address.
type hostTurn struct {
	free  chan struct{} // capacity 1
	users int           // guarded by Authenticator.mu
}

// turn waits until no other password from the address is being checked. The caller calls done afterwards.
func (a *Authenticator) turn(ctx context.Context, host string) (done func(), err error) {
	a.mu.Lock()
	t := a.checks[host]
	if t == nil {
		t = &hostTurn{free: make(chan struct{}, 1)}
		a.checks[host] = t
	}
	t.users++
	a.mu.Unlock()
	leave := func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		if t.users--; t.users == 0 {
			delete(a.checks, host)
		}
	}
	select {
	case t.free <- struct{}{}:
		return func() { <-t.free; leave() }, nil
	case <-ctx.Done():
		leave()
		return nil, fmt.Errorf("check password: %w", ctx.Err())
	}
}
