package kafkaserver

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/security/authn"
	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/server/transport"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Bounds for clients that have not authenticated.
const (
	loginFrameBytes = parkedBytes - 4 // an incomplete frame takes no more than a minimal buffer; see park
	// tokenFrameBytes is the default if tokens are accepted, which list what their users may do. Such a frame fits into a read buffer, so that
	// strangers take nothing from the budgets for larger requests.
	tokenFrameBytes = readChunkBytes - 4
	loginTimeout    = 10 * time.Second
)

// Errors that close the connection of a client that does not authenticate.
var (
	errNoLogin      = errors.New("this listener requires authentication")
	errLoginState   = errors.New("unexpected SASL message")
	errSessionEnded = errors.New("client did not reauthenticate before its session expired")
	errUserChanged  = errors.New("the user was deleted or has a new password")
	errKeyWithdrawn = errors.New("the provider has withdrawn the key that signed the token")
	errLoginSize    = errors.New("request is too large for a client that has not authenticated")
	errAnonymous    = errors.New("authorization was enabled, and this client has not authenticated")
	errOtherUser    = errors.New("client reauthenticated as a different user or with a different mechanism")
)

// login is the authentication of a connection to a listener with SASL. The connection's goroutine owns it.
type login struct {
	exchange *authn.Exchange // in progress
	// raw is set while frames contain only messages of the mechanism: after version 0 of SaslHandshake.
	raw     bool
	ends    int64                       // when the session ends, on the same clock; 0: never
	current atomic.Pointer[authn.Login] // nil until the client has authenticated. The janitor reads it
}

// pending reports whether the connection still has to authenticate.
func (l *login) pending() bool { return l != nil && l.current.Load() == nil }

// permits returns an error if a request must wait for the client's login.
func (l *login) permits(key int16, now int64) error {
	switch kmsg.Key(key) {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate:
		return nil
	}
	switch {
	case l.pending():
		return errNoLogin
	case l.ends != 0 && now > l.ends:
		return errSessionEnded
	}
	return nil
}

// frameSize is Server.frameSize with the bounds that apply before the client has authenticated.
func (c *conn) frameSize(b []byte) (int, error) {
	if !c.login.pending() || len(b) < 4 {
		return c.s.frameSize(b)
	}
	most, hint := loginFrameBytes, ""
	if slices.Contains(c.s.mechanisms(c), authn.Bearer) {
		most, hint = c.s.tokenFrameLimit(), "; for larger tokens, raise "+config.SASLMaxReceiveSize
	}
	if n := int(int32(binary.BigEndian.Uint32(b))); c.login.raw && n > 0 && n <= most {
		return n, nil
	}
	n, err := c.s.frameSize(b)
	if n > most {
		return 0, fmt.Errorf("%w: %d bytes, and the limit is %d%s", errLoginSize, n, most, hint)
	}
	return n, err
}

// authenticate processes a message of the client's mechanism. It returns the answer, and an error that closes the connection after the
// response. The client has authenticated when the exchange is complete.
func (c *conn) authenticate(message []byte) (answer []byte, err error) {
	l := c.login
	if l == nil || l.exchange == nil {
		return nil, errLoginState
	}
	began := time.Now()
	c.serving.Store(true)
	defer c.serving.Store(false)
	answer, done, err := l.exchange.Step(c.ctx, message)
	if err == nil && done != nil {
		err = c.loggedIn(done)
	}
	if err != nil {
		c.s.stats.failedSASL.Add(1)
		_ = pause.For(c.ctx, time.Until(began.Add(c.s.limits.LoginFailureDelay))) // all failures take equally long
		return nil, err
	}
	return answer, nil
}

// loggedIn starts the session of a client.
func (c *conn) loggedIn(done *authn.Login) error {
	l := c.login
	if before := l.current.Load(); before != nil && (before.User != done.User || before.Credential.Mechanism != done.Credential.Mechanism) {
		return errOtherUser
	}
	l.exchange, l.raw = nil, false
	if c.user == "" {
		c.user = "User:" + done.User
	}
	l.ends = 0
	if life := c.s.limits.SessionLifetime; life > 0 {
		l.ends = time.Now().Add(life).UnixNano()
	}
	if !done.Ends.IsZero() && (l.ends == 0 || done.Ends.UnixNano() < l.ends) {
		l.ends = done.Ends.UnixNano()
	}
	l.current.Store(done)
	if !done.Valid(c.s.image()) { // changed meanwhile; later changes are noticed by endOldLogins
		return whyInvalid(done)
	}
	c.established()
	return nil
}

// whyInvalid returns why a login is no longer valid.
func whyInvalid(l *authn.Login) error {
	if l.Credential.Mechanism == authn.Bearer {
		return errKeyWithdrawn
	}
	return errUserChanged
}

// serveRawLogin answers a frame that contains only a message of the mechanism.
func (c *conn) serveRawLogin(frame []byte) error {
	n, ok := c.out.reserve(c.s.limits.MaxInFlight, c.s.limits.MaxResponseBytes)
	if !ok {
		return errPeerGone
	}
	answer, err := c.authenticate(frame)
	if err != nil {
		c.out.completeBlocking(n, nil)
		return err
	}
	buf := getBuffer(4 + len(answer))
	buf.b = finishFrame(append(append(buf.b, 0, 0, 0, 0), answer...))
	c.respond(n, buf)
	return nil
}

// endOldLogins closes the connections of users that were deleted or changed their password since the image before, or whose token
// has lost its key. If authorization has been enabled since then, it also closes those that anonymous clients had opened before.
func (s *Server) endOldLogins(before *metadata.Image) *metadata.Image {
	im, withdrawn := s.image(), s.authn.KeyWithdrawn()
	if im == before && !withdrawn {
		return im
	}
	users, secured := withdrawn || !im.SameUsers(before), enforces(s.guard.authorizerAt(im)) && !enforces(newAuthorizer(s.brokerLayers(before)))
	if !users && !secured {
		return im
	}
	for _, c := range s.connections(nil) {
		switch {
		case c.login == nil:
			if secured && c.beganOpen && c.anonymous() {
				c.end(errAnonymous)
			}
		case users && !c.login.pending() && !c.login.current.Load().Valid(s.image()): // the login may be newer than im
			c.end(whyInvalid(c.login.current.Load()))
		}
	}
	return im
}

// loginFailed reports whether a connection ended because its client did not authenticate. Such connections are logged.
func loginFailed(err error) bool {
	for _, e := range []error{errNoLogin, errDisplaced, errLoginState, errSessionEnded, errUserChanged, errAnonymous, errOtherUser,
		errKeyWithdrawn, errLoginSize, authn.ErrNoKeys, authn.ErrRefused, authn.ErrToken, authn.ErrMalformed, certs.ErrRevoked, certs.ErrWithdrawn} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// mechanisms returns the mechanisms that a client may use.
func (s *Server) mechanisms(c *conn) []string {
	_, secure := c.nc.(*transport.Encrypted)
	enabled := config.SplitList(config.BrokerString(config.SASLMechanisms, config.Layers{Static: s.given}))
	return slices.DeleteFunc(s.authn.Mechanisms(secure), func(m string) bool { return len(enabled) > 0 && !slices.Contains(enabled, m) })
}
