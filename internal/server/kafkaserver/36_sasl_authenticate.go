package kafkaserver

import (
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/security/authn"
	"github.com/chronik-io/chronik/internal/server/wire"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	add(&api{key: kmsg.SASLAuthenticate, min: 0, max: 2, raw: (*Server).saslAuthenticate})
	mapErrors(errorMapping{errLoginState, kerr.IllegalSaslState})
	for _, err := range []error{authn.ErrRefused, authn.ErrToken, authn.ErrMalformed, errUserChanged, errKeyWithdrawn, errOtherUser} {
		mapErrors(errorMapping{err, kerr.SaslAuthenticationFailed})
	}
}

// saslAuthenticate answers a message of the client's mechanism. If the login fails, the connection is closed after the
// response.
func (s *Server) saslAuthenticate(r *request, body []byte) error {
	req := kmsg.NewPtrSASLAuthenticateRequest()
	req.SetVersion(r.version)
	if err := wire.DecodeRequest(req, body); err != nil {
		return err
	}
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	answer, err := r.conn.authenticate(req.SASLAuthBytes)
	resp.SASLAuthBytes = answer
	switch {
	case errors.Is(err, authn.ErrNoKeys): // no response, so that the client retries
		r.conn.out.completeBlocking(r.slot, nil)
		return err
	case errors.Is(err, authn.ErrRefused): // the error itself says whose login it was
		resp.ErrorCode, resp.ErrorMessage = errorCode(err), kmsg.StringPtr("Authentication failed: "+authn.ErrRefused.Error())
	case err != nil:
		resp.ErrorCode, resp.ErrorMessage = errorCode(err), errorText(err)
	case r.conn.login.exchange == nil && r.conn.login.ends != 0: // the client has authenticated
		resp.SessionLifetimeMillis = max(time.Until(time.Unix(0, r.conn.login.ends)).Milliseconds(), 1)
	}
	if resp.SASLAuthBytes == nil {
		resp.SASLAuthBytes = []byte{} // not nullable
	}
	r.conn.respond(r.slot, encode(apis[kmsg.SASLAuthenticate], r, resp))
	if r.conn.login == nil {
		return nil
	}
	return err
}
